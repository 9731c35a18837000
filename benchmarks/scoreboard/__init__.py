"""The scoreboard, which compares a client's settings with round robin in simulated faults.

The modules, from the highest layer to the lowest:

    command             ``pinwheel bench scoreboard``
    report, export      the terminal's tables, and the JSON file
    run                 run_cells(), which is the entry point for experiments
    scores              the rules: when a cell is lost, and when two runs differ
    simulation          one cell with one seed
    application         the work of one client
    client_api          the async and the blocking client behind one interface
    measures            what is counted, and the numbers that are derived from it
    cells               the catalog
    cell, faults        a cell as data, and what happens to its cluster
"""
