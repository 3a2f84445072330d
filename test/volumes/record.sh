#!/usr/bin/env bash
# Records packages/cli/test/fixtures/volume-disk.br. Run it through a wrapper with one blank disk of
# 128 MiB, let it end in a power cut, and compress the image with `brotli`.
#
# The key is the bytes 1 to 96. Each block is filled with one letter.
set -euo pipefail
export DM_DISABLE_UDEV=1
disk=${WITAN_TEST_DISKS:-/dev/vda}

attach() {
  dmsetup create tags <<<"0 221184 integrity $disk 2048 48 $1 4 block_size:4096 \
    interleave_sectors:32768 journal_sectors:32768 fix_padding"
  dmsetup create plain <<<"0 221184 crypt capi:authenc(hmac(sha256),xts(aes))-random \
    $(printf %02x {1..96}) 0 /dev/mapper/tags 0 2 integrity:48:aead sector_size:4096"
}

write() { # LETTER BLOCK COUNT
  head -c $(($3 * 4096)) /dev/zero | tr '\0' "$1" |
    dd of=/dev/mapper/plain bs=4096 seek="$2" iflag=fullblock oflag=direct conv=fsync status=none
}

attach D
write a 0 2
write b 27647 1
dmsetup remove plain tags
attach J # These three stay in the journal, in a section each.
write c 1 1
write d 4090 10
write e 1 1
echo written
sleep infinity
