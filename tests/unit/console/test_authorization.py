"""A mounted console serves only the requests that its host application admits."""

import pytest
from starlette.exceptions import HTTPException
from starlette.responses import RedirectResponse

from etcd_pinwheel import AsyncClient, InvalidArgument
from etcd_pinwheel.console import console
from etcd_pinwheel.console.access.gate import HEADERS
from tests.support.console.asgi_browser import Browser


def no_client(request):
    pytest.fail("a rejected request reached the console")


def is_admin(request):
    return request.headers.get("x-user") == "admin"


async def is_admin_async(request):
    return is_admin(request)


@pytest.mark.parametrize("options", [{}, {"authorize": None}, {"authorize": True}])
def test_access_must_be_chosen(options):
    with pytest.raises(InvalidArgument, match="pass authorize=lambda request: True"):
        console(no_client, **options)


@pytest.mark.parametrize("authorize", [is_admin, is_admin_async, lambda request: None])
async def test_every_route_rejects_other_visitors(authorize):
    app = console(no_client, authorize=authorize, write=True)
    for route in app.routes:
        path = route.path_format.format(screen="keys", name="save", path="")
        for method in route.methods:
            response = await Browser(app).ask(method, path, x_user="guest")
            assert response.status == 403, (method, path)
            assert response.headers.keys() >= {name.lower() for name in HEADERS}


@pytest.mark.parametrize("authorize", [is_admin, is_admin_async])
async def test_each_request_is_decided_on_its_own(authorize):
    async with AsyncClient("127.0.0.1:1") as etcd:
        browser = Browser(console(etcd, authorize=authorize))
        assert (await browser.ask("GET", "/", x_user="admin")).status == 200
        assert (await browser.ask("GET", "/")).status == 403


async def test_an_http_exception_becomes_the_response():
    def redirect(request):
        raise HTTPException(303, headers={"location": "/login"})

    response = await Browser(console(no_client, authorize=redirect)).ask("GET", "/api/keys")
    assert (response.status, response.headers["location"]) == (303, "/login")


async def test_a_returned_response_admits_nobody():
    app = console(no_client, authorize=lambda request: RedirectResponse("/login"))
    with pytest.raises(TypeError, match="must return a bool; got RedirectResponse"):
        await Browser(app).ask("GET", "/api/keys")
