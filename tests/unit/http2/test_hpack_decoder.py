"""The HPACK decoder agrees with the hpack package, on valid and on damaged blocks."""

import random

import hpack
import pytest

from etcd_pinwheel.http2.hpack_decoder import BadBlock, Decoder, HeaderBomb
from tests.support.effort import scaled

MAX_BYTES = 3_000


def random_block(rng, encoder):
    if rng.random() < 0.1:
        encoder.header_table_size = rng.choice((0, 40, 300, 4096))
    headers = [
        (
            rng.choice((b":path", b"te", b"token", b"x-%d" % rng.randrange(99))),
            rng.choice((b"", b"/", b"trailers", rng.randbytes(rng.choice((3, 3, 130, 300))))),
            rng.random() < 0.2,
        )
        for _ in range(rng.randrange(6))
    ]
    block = bytearray(encoder.encode(headers, huffman=rng.random() < 0.2))
    if block and rng.random() < 0.1:
        at = rng.randrange(min(len(block), rng.choice((4, 999))))
        block[at : rng.choice((at + 1, len(block)))] = rng.randbytes(rng.randrange(3))
    return bytes(block)


@pytest.mark.scaled
def test_results_match_the_hpack_package():
    for seed in range(scaled(60, 5_000)):
        rng = random.Random(seed)
        encoder, reference, decoder = hpack.Encoder(), hpack.Decoder(MAX_BYTES), Decoder(MAX_BYTES)
        for _ in range(40):
            block = random_block(rng, encoder)
            try:
                expected = list(reference.decode(block, raw=True))
            except hpack.HPACKError:
                with pytest.raises((BadBlock, HeaderBomb)):
                    decoder.decode(block)
                break
            size = sum(len(name) + len(value) + 32 for name, value in expected)
            assert decoder.decode(block) == (expected, size), f"seed {seed}"


@pytest.mark.parametrize(
    "block",
    [
        pytest.param(b"\x80", id="index 0"),
        pytest.param(b"\xbe", id="index beyond the table"),
        pytest.param(b"\xff", id="truncated integer"),
        pytest.param(b"\xff" * 30_000 + b"\0", id="endless integer"),
        pytest.param(b"\x00\x01a\x05b", id="truncated string"),
        pytest.param(b"\x00\x01a\x81\x00", id="invalid Huffman padding"),
        pytest.param(b"\x83\x20", id="size update after a header"),
        pytest.param(b"\x3f\xe2\x1f", id="size update to 4097"),
    ],
)
def test_invalid_blocks_are_rejected(block):
    with pytest.raises(BadBlock):
        Decoder(MAX_BYTES).decode(block)
