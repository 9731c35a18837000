"""Client CPU time and throughput versus other clients, and single-member server throughput."""
