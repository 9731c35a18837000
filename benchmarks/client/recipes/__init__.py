"""Every recipe with few and with many participants, versus the recipes of clientv3."""
