"""Authentication with a password or a pre-issued token.

Start with session.py, which decides when the client logs in. Neither a password nor a token appears
in any repr. A client without credentials imports none of these modules.

    State       Calls                               Next state
    NONE        start a login                       FETCHING
    FETCHING    wait for the login                  VALID, REJECTED, or NONE after a transient error
    VALID       use the token                       NONE if a member rejects it, or RENEWING
    RENEWING    use the old token                   VALID or REJECTED
    REJECTED    use the old token while it works    FETCHING or RENEWING

A login starts within the call that needs it. If that call times out or is canceled, the login
continues in the background (detachable.py).
"""
