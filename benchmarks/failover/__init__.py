"""The failover benchmark, which measures clients while cluster members fail.

The main modules, from the highest layer to the lowest:

    benchmark                   executes a plan, and reports the results
    plan                        the runs that the command-line options describe
    run                         one run of a scenario, in either mode
    live, simulated             the two testbeds: processes in real time, and hosts in virtual time
    measurement                 the steps of a run on either testbed
    injector                    the timeline of faults, whose kinds are in server_stub/faults.py
    worker, fleet_worker        one client under load, or many
    measures, audit, validity   the evaluation of a worker's recording
    scenario_file, schema       scenarios as TOML, and their valid values
    scenario, faults            scenarios as data, and the built-in ones
"""
