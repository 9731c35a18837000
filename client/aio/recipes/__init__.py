"""The recipes: service discovery, dynamic configuration, job queues, barriers and mirrors."""
