"""Leader election: one machine does the work, and another takes over if it fails."""

from etcd_pinwheel import Client, Leadership


def cleaning(leadership: Leadership) -> int:
    rooms = 0
    while rooms < 3 and not leadership.lost:
        rooms += 1
    return rooms


with Client() as etcd:
    print("cleaned", etcd.election("cleaning").lead(cleaning))
