"""One unary call from its deadline to its result: token, pick, send, retry.

Begin with call.py, which holds the retry loop; exactly_once.py has the writes that must not
happen twice.
"""
