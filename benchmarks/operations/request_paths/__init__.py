"""The paths of a put and a get through a cluster, and the time to replace a member."""
