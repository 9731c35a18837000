"""Recognition of secrets by their names, such as ``db.password`` or ``secrets/db_url``. No I/O.

Dots and slashes split a name into parts, and each part is split into words. A name is secret if:

- its last part has a word such as ``password``, or ends in a key, as ``stripe_key`` does;
- an earlier part has such a word, unless the last one only describes a secret (``token.url``); or
- an earlier part is a collection such as ``secrets``, whatever follows.
"""

import re
from typing import Final, NamedTuple

from .values import SECRET

_WORD: Final = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+|密[码钥]")
_PART: Final = re.compile(r"(/?)([^./]+)")
_KEY_KINDS: Final = (
    r"access|account|aes|api|app|auth|client|encryption|hmac|jwt|license|master|private|secret"
    r"|signing|ssh|tls"
)
_SECRET_WORD: Final = re.compile(
    r"(?:passwords?|passwd|passphrase|secrets?|token|credentials?|密[码钥]|pwd"
    r"|\b(?:authorization|masterauth|(?:admin|bind|db|root|user)?pw)"
    r"|(?:access|api|auth|bearer) ?tokens|^tokens$"  # other plurals are counts, as in max_tokens
    rf"|(?:{_KEY_KINDS}) ?keys?)\b"
)
_ORDINARY_PASS: Final = re.compile(
    r"\b(?:band|by|com|encom|first|high|last|low|multi|over|second|single|sur|tres|two|under"
    r"|fastcgi|grpc|proxy|scgi|uwsgi) ?pass\b|\bpass (?:through|thru)\b"
)
_PASS: Final = re.compile(r"pass\b")
"""As in ``dbpass``."""
_ORDINARY_KEY: Final = re.compile(
    r"bucket|business|cache|context|dedup|expressions|field|foreign|group|hash|hot|id|idempotency"
    r"|index|item|items|label|labels|lock|lookup|map|message|meta|metadata|object|order"
    r"|parameter|parent|partition|primary|project|pub|public|publishable|queue|range|redis|ref"
    r"|routing|row|selector|shard|sharding|shortcut|site|sort|tag|tags|taints|time|tolerations"
    r"|topology|unique|correlation|election|feature|flag|join|leader|trace|translation"
)
"""A word after which ``key`` is an identifier or is public, as in ``partition_key``."""
_VARIANT: Final = re.compile(r"dev|live|new|old|prod|production|sandbox|staging|test|v")
"""A last word that tells two keys apart, as in ``stripe_key_live``."""
_COLLECTION: Final = re.compile(
    rf"(?:\bsecrets|passwords|credentials|\btokens|(?:{_KEY_KINDS}) ?keys|^secret)$"
)
_QUANTITY: Final = re.compile(
    r"age|attempts|budget|count|days|duration|expiration|expires|expiry|hours|in|interval|len"
    r"|length|lifetime|limit|max|min|minutes|ms|period|port|rate|rounds|seconds|secs?|size"
    r"|threshold|timeout|ttl|validity|version"
)
_ATTRIBUTE: Final = re.compile(
    rf"{_QUANTITY.pattern}|algorithm|audience|class|dir|enabled|encoder|encryption|endpoint|field"
    r"|file|format|header|id|issuer|location|method|mode|name|param|path|pattern|policy|prefix"
    r"|provider|required|scopes?|stdin|strategy|type|uri|url"
)
"""A last word with which a name describes a secret instead of holding it, as in ``token_ttl``."""
_COMPONENT: Final = re.compile(r"bucket|cache|manager|reset|server|service")
"""A last word with which a section or prefix names a component, as in ``token-service/port``."""

_NEVER_SECRET: Final = re.compile(
    rf"(?i)\s*+(?:true|false|yes|no|on|off|null|none|\{{\}}|\[\]|{SECRET}\S*+|"
    r"\$\{[\w.]++\}|<%= ?ENV\[[\"']\w++[\"']\] ?%>|)\s*+"
)
_AMOUNT: Final = re.compile(r"\s*+[0-9]{1,9}(?:\.[0-9]++)?[a-z]{0,2}\s*+")
AUTH_VALUE: Final = r"(?!(?:[A-Z_-]++|[A-Za-z][a-z_-]*+)(?![\w+/=]))[\w+/-]{8,}+={0,2}+(?![.:])"
"""A credential under the name ``auth``, which may also hold a method or an address."""


class Name(NamedTuple):
    """What a name says about the value under it. The default is the empty name.

    It keeps no text but the last word, so the cost of :meth:`below` does not grow with the depth.
    """

    is_secret: bool = False
    last_word: str = ""
    is_quantity: bool = False
    """Whether a number under it is an amount, as in ``secrets.rotation_days``."""
    is_secret_section: bool = False
    """Whether the names below it are secret, except those that only describe a secret."""
    is_collection: bool = False
    """Whether all names below it are secret."""

    def below(self, path: str) -> Name:
        """Append a name, a dotted path or the rest of a key."""
        name = self
        for slash, part in _PART.findall(path):
            if words := [word.lower() for word in _WORD.findall(part)]:
                name = name._with_part(words, is_after_slash=bool(slash))
        return name

    def hides(self, text: str) -> bool:
        """Return whether a value with this name is secret as a whole."""
        if not self.is_secret:
            return self.last_word == "auth" and re.fullmatch(AUTH_VALUE, text) is not None
        if is_never_secret(text):
            return False
        return not (self.is_quantity and _AMOUNT.fullmatch(text))

    def _with_part(self, words: list[str], *, is_after_slash: bool) -> Name:
        is_etcd_key = is_after_slash and words == ["key"]  # as in my/key
        if words[0].startswith("key") and self.last_word:  # api.key is one name
            words = [self.last_word, *words]
        if words[-2:-1] == ["key"] and _VARIANT.fullmatch(words[-1]):
            words = words[:-1]
        text, last = _ORDINARY_PASS.sub("", " ".join(words)), words[-1]
        has_secret_word = bool(_SECRET_WORD.search(text) or _PASS.search(text))
        ends_in_key = last == "key" and len(words) > 1 and not is_etcd_key
        is_key = ends_in_key and not _ORDINARY_KEY.fullmatch(words[-2])
        # Vault's secret ID is the password of a role.
        describes = bool(_ATTRIBUTE.fullmatch(last)) and words[-2:] != ["secret", "id"]

        holds_secret = (has_secret_word or is_key or self.is_secret_section) and not describes
        opens_section = has_secret_word and not describes and not _COMPONENT.fullmatch(last)
        opens_collection = has_secret_word and bool(_COLLECTION.search(text))
        inherits_quantity = self.is_quantity and not (has_secret_word or is_key)  # tokens.input
        return Name(
            is_secret=self.is_collection or holds_secret,
            last_word=last,
            is_quantity=inherits_quantity or text == "tokens" or bool(_QUANTITY.fullmatch(last)),
            is_secret_section=self.is_secret_section or opens_section,
            is_collection=self.is_collection or opens_collection,
        )


def name_of(path: str) -> Name:
    """Judge a name, a dotted path or a key."""
    return Name().below(path)


def is_never_secret(text: str) -> bool:
    """Return whether a value is empty, a flag, a secret reference or a bare placeholder."""
    return _NEVER_SECRET.fullmatch(text) is not None
