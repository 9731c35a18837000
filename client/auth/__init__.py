"""Authentication with a password or a pre-issued token.

Start with session.py, which decides when the client logs in. Neither a password nor a token appears
in any repr. A client without credentials imports none of these modules.
"""
