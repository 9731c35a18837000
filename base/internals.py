"""The check for undocumented parts of other libraries, which any of their releases may change."""


def require(library: str, owner: object, *names: str) -> None:
    """Raise ``RuntimeError`` unless an object of a library has all of some attributes."""
    for name in names:
        if not hasattr(owner, name):
            raise RuntimeError(
                f"etcd-pinwheel does not support this version of {library}, which has no {name!r};"
                f" upgrade etcd-pinwheel, or install an earlier {library}"
            )
