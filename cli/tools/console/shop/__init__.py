"""The fictional shop that generates the data for ``pinwheel console --demo``.

models.py defines its settings, data.py its initial keys and history, and instance.py its service
instances. shop.py writes the history and runs the workload, while faults.py makes members fail.
"""
