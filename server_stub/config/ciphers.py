"""Translation of the IANA cipher suite names in ``--cipher-suites`` to OpenSSL's names."""

from typing import Final

_KEY_EXCHANGES: Final = {"ECDHE_ECDSA": "ECDHE-ECDSA-", "ECDHE_RSA": "ECDHE-RSA-", "RSA": ""}
_CIPHERS: Final = {
    "AES_128_GCM_SHA256": "AES128-GCM-SHA256",
    "AES_256_GCM_SHA384": "AES256-GCM-SHA384",
    "AES_128_CBC_SHA256": "AES128-SHA256",
    "AES_128_CBC_SHA": "AES128-SHA",
    "AES_256_CBC_SHA": "AES256-SHA",
    "CHACHA20_POLY1305": "CHACHA20-POLY1305",
    "CHACHA20_POLY1305_SHA256": "CHACHA20-POLY1305",
}
_TLS_1_3_SUITES: Final = frozenset(
    {"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"}
)
"""These suites are always enabled, because neither Go nor Python lets an application choose."""


def cipher_suites(value: str) -> tuple[str, ...]:
    """Parse comma-separated TLS 1.2 suites, such as ``TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256``.

    Returns:
        The OpenSSL names, in the same order. An empty result selects OpenSSL's defaults.
    """
    chosen = []
    for name in filter(None, (part.strip() for part in value.split(","))):
        if name in _TLS_1_3_SUITES:
            continue
        key_exchange, _, cipher = name.removeprefix("TLS_").partition("_WITH_")
        is_known = key_exchange in _KEY_EXCHANGES and cipher in _CIPHERS
        if not is_known or (key_exchange == "RSA" and cipher.startswith("CHACHA20")):
            raise ValueError(f"unknown cipher suite {name}")
        chosen.append(_KEY_EXCHANGES[key_exchange] + _CIPHERS[cipher])
    return tuple(chosen)
