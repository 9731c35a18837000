"""The three kinds of errors, and what each one implies about the write."""

from etcd_pinwheel import Client, NotSent, OutcomeUnknown, Refused

with Client(["127.0.0.1:1"], timeout=0.5) as nowhere:
    try:
        nowhere.put("k", "v")
    except NotSent as error:
        print("certainly not written:", *error.reasons.values())
    except OutcomeUnknown:
        print("may have been written, or may be later: read before retrying")
    except Refused as error:
        print("rejected, and certainly not written:", error.text)
