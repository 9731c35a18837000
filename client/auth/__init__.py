"""Authentication with a password or a pre-issued token.

Start with session.py, which decides when the client logs in. Neither a password nor a token appears
in any repr. A client without credentials imports none of these modules.

    Token   Login       Calls
    none    none        start a login
    none    in flight   wait for it
    any     any         use the token, until a member rejects it

A login starts within the call that needs it. If that call times out or is canceled, the login
continues in the background (detachable.py).
"""
