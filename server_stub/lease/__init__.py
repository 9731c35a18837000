"""Sans-I/O lease expiry and key attachment.

Start with :mod:`.lessor`. Its owner passes in the time from :mod:`.clock`.
"""
