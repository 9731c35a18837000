"""Dynamic configuration: publish a release and react to the change without a restart."""

from dataclasses import dataclass
from threading import Event

from etcd_pinwheel import Client


@dataclass(frozen=True)
class Settings:
    greeting: str = "hello"
    times: int = 1


changed = Event()

with Client() as etcd:
    releases = etcd.releases("greeter", Settings)
    releases.publish({"greeting": "hello"})
    settings = etcd.settings("greeter", Settings)

    @settings.on_change("greeting")
    def greet(greeting: str) -> None:
        print(greeting)
        changed.set()

    with settings:
        print(settings.current.greeting)
        releases.publish({"greeting": "good morning"})
        changed.wait(10)
