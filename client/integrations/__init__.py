"""What other projects load or are given: sources of settings, and drivers for tooz and torchrun."""
