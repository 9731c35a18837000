"""A scheduled job that every machine starts, but only one runs."""

from etcd_pinwheel import Client, Leadership


def report(leadership: Leadership) -> None:
    print("the report is written here")


with Client() as etcd:
    if not etcd.once("report", report):
        print("another machine has done it")
