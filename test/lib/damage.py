"""Damages data by flipping a bit. Writing a fixed value might leave a random byte unchanged."""

BIT = 0x10


def flipped(content: bytes, offset: int) -> bytes:
    return content[:offset] + bytes([content[offset] ^ BIT]) + content[offset + 1:]


def flip_in_file(path: str, offset: int) -> None:
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)
        file.seek(offset)
        file.write(flipped(byte, 0))
