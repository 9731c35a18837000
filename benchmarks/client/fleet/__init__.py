"""Simulation of thousands of clients, with their real balancers, against one cluster."""
