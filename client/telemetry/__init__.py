"""Opt-in metrics and tracing.

Start with record.py, which holds the data recorded for a call, and observer.py, which lists the
events that a client reports. metrics.py defines the metrics. prometheus.py and spans.py export to
Prometheus and OpenTelemetry, and are the only modules that import those libraries.
"""
