"""Finds the blocks of a table file of RocksDB, in format version 5."""

FOOTER_BYTES = 53
TRAILER_BYTES = 5  # after each block: its compression and its checksum
BLOCKS = ("data", "index", "filter", "range deletions", "properties", "footer")


def varints(data, at, count):
    """The numbers, and the offset after them."""
    numbers = []
    for _ in range(count):
        number = shift = 0
        while True:
            byte, at = data[at], at + 1
            number |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                break
        numbers.append(number)
    return numbers, at


def named_blocks(listing):
    """Offset and size by name, from the block that lists the others."""
    end = len(listing) - 4 * (1 + int.from_bytes(listing[-4:], "little"))
    found, name, at = {}, b"", 0
    while at < end:
        (shared, own, value), at = varints(listing, at, 3)
        name = name[:shared] + listing[at:at + own]
        found[name.decode()] = varints(listing, at + own, 2)[0]
        at += own + value
    return found


def offset_in(table, block, payload):
    """A byte in such a block; of the data blocks, in that with the payload."""
    footer = len(table) - FOOTER_BYTES
    if block in ("data", "footer"):
        return table.index(payload) if block == "data" else footer + 1
    (listing, listing_size, index, index_size), _ = varints(table, footer + 1, 4)
    blocks = named_blocks(table[listing:listing + listing_size])
    partitioned = any(name.startswith("partitionedfilter") for name in blocks)
    wanted = {"filter": "filter.", "range deletions": "range_del"}.get(block, block)
    start, size = ((index, index_size) if block == "index" else
                   next(place for name, place in blocks.items() if wanted in name))
    # The partitions, which are most of an index or a filter, lie before the block that lists them.
    if partitioned and block in ("index", "filter"):
        return start - 4 * TRAILER_BYTES
    return start + size // 2
