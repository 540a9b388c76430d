"""Builds RDB files and DUMP payloads with module values, which Debian's Redis cannot write."""

import struct

LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
MODULE, MODULE_DATA, EXPIRES_MS = b"\x07", b"\xf7", b"\xfc"
UNSIGNED, DOUBLE, STRING, END = b"\x02", b"\x04", b"\x05", b"\x00"


def length(number: int) -> bytes:
    return bytes([number]) if number < 64 else b"\x81" + number.to_bytes(8, "big")


def string(text: bytes) -> bytes:
    return length(len(text)) + text


def value(name: str, version: int, *fields: bytes | int | float) -> bytes:
    number = 0
    for letter in name:
        number = number << 6 | LETTERS.index(letter)
    data = [UNSIGNED + length(field) if isinstance(field, int) else
            DOUBLE + struct.pack("<d", field) if isinstance(field, float) else
            STRING + string(field) for field in fields]
    return b"\x81" + (number << 10 | version).to_bytes(8, "big") + b"".join(data) + END


def text_document(text: bytes) -> bytes:
    return value("ReJSON-RL", 3, text)


def cbor_document(cbor: bytes) -> bytes:
    return value("ReJSON-RL", 4, cbor)


def suggestions(entries: list[tuple[bytes, float, bytes]], version: int = 1) -> bytes:
    """Takes texts with their scores and payloads. Versions 1 and 2 each added a field."""
    fields: list[bytes | int | float] = [len(entries)]
    for text, score, payload in entries:
        fields += (text + b"\0", score, payload + b"\0", 0)[:2 + version]
    return value("trietype0", version, *fields)


def record(key: bytes, module_value: bytes, expires_ms: int = 0) -> bytes:
    expiry = EXPIRES_MS + struct.pack("<Q", expires_ms) if expires_ms else b""
    return expiry + MODULE + string(key) + module_value


def file_of(*records: bytes) -> bytes:
    """The file has no checksum."""
    return b"REDIS0011" + b"".join(records) + b"\xff" + bytes(8)


def payload_of(module_value: bytes) -> bytes:
    return dump_of(MODULE + module_value)


def dump_of(typed_value: bytes) -> bytes:
    """As DUMP returns it. The checksum is slow, so use this only for small values."""
    body, crc = typed_value + struct.pack("<H", 10), 0
    for byte in body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95ac9329ac4bc9b5 if crc & 1 else 0)
    return body + struct.pack("<Q", crc)
