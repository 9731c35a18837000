"""Decryption of the keys that OpenSSL writes by default: PKCS #8 with PBKDF2 and AES (RFC 8018).

cryptography holds the GIL while it derives the AES key from the password. That stops an event loop,
whichever thread does the work. hashlib releases the GIL, so this module uses it for that step.
Importing this module requires cryptography.
"""

import hashlib
from base64 import b64decode
from typing import Final

from cryptography.hazmat.primitives import padding, serialization
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

# Object identifiers, as DER encodes them
_PBES2: Final = bytes.fromhex("2a864886f70d01050d")
_PBKDF2: Final = bytes.fromhex("2a864886f70d01050c")
_HASHES: Final = {
    bytes.fromhex("2a864886f70d0209"): "sha256",
    bytes.fromhex("2a864886f70d020a"): "sha384",
    bytes.fromhex("2a864886f70d020b"): "sha512",
}
_AES_CBC_KEY_BYTES: Final = {
    bytes.fromhex("608648016503040102"): 16,
    bytes.fromhex("608648016503040116"): 24,
    bytes.fromhex("60864801650304012a"): 32,
}
_AES_BLOCK_BITS: Final = 128


def load_encrypted_key(block: bytes, password: bytes) -> PrivateKeyTypes:
    """Decrypt a PEM block. Raises ValueError, or cryptography's UnsupportedAlgorithm."""
    # Validating a 4096-bit RSA key takes about 0.3 s, and this key is the application's own
    if (der := _decrypt(block, password)) is not None:
        return serialization.load_der_private_key(der, None, unsafe_skip_rsa_key_validation=True)
    return serialization.load_pem_private_key(block, password, unsafe_skip_rsa_key_validation=True)


def _decrypt(block: bytes, password: bytes) -> bytes | None:
    """Return the key in DER, or None if it has another format. Raises ValueError."""
    try:
        (info,) = _elements(b64decode(b"".join(block.splitlines()[1:-1]), validate=True))
        algorithm, encrypted = _elements(info)
        scheme, parameters = _elements(algorithm)
        derivation, encryption = _elements(parameters)
        function, function_parameters = _elements(derivation)
        salt, iterations, *_, hmac = _elements(function_parameters)
        cipher, vector = _elements(encryption)
        hash_name, key_bytes = _HASHES[_elements(hmac)[0]], _AES_CBC_KEY_BYTES[cipher]
    except ValueError, LookupError:
        return None
    rounds = int.from_bytes(iterations)
    if (scheme, function) != (_PBES2, _PBKDF2) or not 0 < rounds < 2**31:
        return None
    secret = hashlib.pbkdf2_hmac(hash_name, password, salt, rounds, key_bytes)
    decryptor = Cipher(algorithms.AES(secret), modes.CBC(vector)).decryptor()
    padded = decryptor.update(encrypted) + decryptor.finalize()
    unpadder = padding.PKCS7(_AES_BLOCK_BITS).unpadder()
    return unpadder.update(padded) + unpadder.finalize()


def _elements(der: bytes) -> list[bytes]:
    """Return the contents of each DER element in a row. Raises ValueError or IndexError."""
    contents = []
    while der:
        length, start = der[1], 2
        if length & 0x80:  # the long form gives the number of bytes that hold the length
            start += length & 0x7F
            length = int.from_bytes(der[2:start])
        if start + length > len(der):
            raise ValueError("a DER element is truncated")
        contents.append(der[start : start + length])
        der = der[start + length :]
    return contents
