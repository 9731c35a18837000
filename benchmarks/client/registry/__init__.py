"""Service discovery with a thousand instances and watchers during a full cluster restart."""
