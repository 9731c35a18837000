"""Deterministic simulation of clients and a cluster of the bundled server.

The modules, from the highest layer to the lowest:

    runner, report          simulate(), and the description of a failure
    scenario                the call of an async or plain scenario
    faults                  random faults
    cluster, topology       the API of a scenario: members, and the network between hosts
    administration          an operator's changes, which run on the leader
    grpc_balancer           a proxy that balances each request
    member, load_balancer   hosts that run a server
    meter, capacity         the work that a member receives, and the CPU time that it takes
    host, process           a machine, and the environment of the process on it
    network_loop            asyncio's networking API on simulated sockets
    blocking, real_threads  futures and blocking methods; the clock while real threads work
    waits                   what a task or a thread waits for
    locks, polling          locks, queues and non-blocking sockets for simulated threads
    threads, watchdog       threads that take turns; the detection of a stuck one
    transport, sockets      TCP connections
    network, disk           links, addresses and names; fsync latency
    loop, timeline          the event loop in virtual time; the events of a run
"""
