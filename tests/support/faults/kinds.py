"""The member faults that the client's tests inject, in local and in simulated clusters."""

from etcd_pinwheel.server_stub.faults import LEADER, Fault, Kind

KILL, KILL_LEADER, STOP = CLOSING_FAULTS = (
    Fault(Kind.KILL),
    Fault(Kind.KILL, LEADER),
    Fault(Kind.STOP),
)
"""The faults that close the client's connection."""
PAUSE, BLACK_HOLE, PARTITION = SILENT_FAULTS = (
    Fault(Kind.PAUSE),
    Fault(Kind.BLACK_HOLE),
    Fault(Kind.PARTITION),
)
FAULTS = (*CLOSING_FAULTS, *SILENT_FAULTS)
