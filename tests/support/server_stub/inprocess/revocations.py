"""Certificate revocation lists."""

import datetime

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding

from tests.support.certificates import Signed


def revocation_list(
    authority: Signed, *serial_numbers: int, encoding: Encoding = Encoding.PEM
) -> bytes:
    """Return a CA's revocation list for these serial numbers."""
    now = datetime.datetime.now(datetime.UTC)
    builder = x509.CertificateRevocationListBuilder(
        authority.certificate.subject, now, now + datetime.timedelta(days=1)
    )
    for number in serial_numbers:
        revoked = x509.RevokedCertificateBuilder(number, now).build()
        builder = builder.add_revoked_certificate(revoked)
    return builder.sign(authority.key, hashes.SHA256()).public_bytes(encoding)
