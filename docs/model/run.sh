#!/bin/sh
# Checks all models in this directory, or one: `docs/model/run.sh [MODEL]`.
# See README.md beside it.
# Needs `spin` and a C compiler (Debian: spin, gcc). Installs nothing. With a folder in TRAILS, the
# steps to each expected violation are written there.
set -u
case "${1:-}" in
  -h | --help)
    sed -n '2,5s/^# //p' "$0"
    echo 'Example: TRAILS=/tmp/trails docs/model/run.sh'
    exit 0
    ;;
esac
here=$(cd "$(dirname "$0")" && pwd)
for tool in spin "${CC:-gcc}"; do
  if ! command -v "$tool" >/dev/null; then
    echo "error: $tool is not installed (Debian: apt-get install spin gcc); nothing was checked" >&2
    echo '0 passed, 0 failed'
    exit 2
  fi
done
work=$(mktemp -d) || exit 2
trap 'rm -rf "$work"' EXIT INT TERM
only=${1:-}
passed=0
failed=0
model=incarnations.pml
# How to search: depth first, or breadth first (-DBFS) for the shortest way to a violation.
search=

# run NAME EXPECTED MACROS...: EXPECTED is "none", or text of the assertion that must be violated.
run() {
  name=$1
  expected=$2
  shift 2
  [ -z "$only" ] || [ "$only.pml" = "$model" ] || return 0
  folder="$work/$name"
  mkdir "$folder"
  cp "$here/$model" "$folder/"
  : >"$folder/pan.txt"
  (
    cd "$folder" || exit
    # shellcheck disable=SC2086
    spin "$@" -a "$model" >spin.txt &&
      "${CC:-gcc}" -w -O2 -DSAFETY $search -DMEMLIM=8000 -o pan pan.c >cc.txt 2>&1 &&
      ./pan -m1000000 >pan.txt 2>&1
  )
  report=$(judge "$folder/pan.txt" "$expected")
  states=$(sed -n 's/^ *\([0-9.e+]*\) states, stored.*/\1/p' "$folder/pan.txt")
  seconds=$(sed -n 's/^pan: elapsed time \([0-9.e+]*\) .*/\1/p' "$folder/pan.txt")
  if [ -z "$report" ]; then
    passed=$((passed + 1))
    echo "PASS $name ($*): ${states:-?} states, ${seconds:-0} s"
  else
    failed=$((failed + 1))
    echo "FAIL $name ($*): $report"
  fi
  if [ -n "${TRAILS:-}" ] && [ -f "$folder/$model.trail" ]; then
    mkdir -p "$TRAILS"
    (cd "$folder" && spin "$@" -t "$model") >"$TRAILS/$name.txt" 2>&1
  fi
}

# judge OUTPUT EXPECTED: prints what is wrong, or nothing.
judge() {
  if [ ! -s "$1" ]; then
    echo "it was not built"
  elif [ "$2" != none ]; then
    grep -F 'assertion violated' "$1" | grep -qF "$2" || echo "the violation was not found"
  elif grep -q 'max search depth too small\|out of memory\|Search not completed' "$1"; then
    grep -m 1 'assertion violated' "$1" | cut -c 1-120 | grep . || echo "it was not completed"
  else
    grep -q 'errors: 0' "$1" || echo "it did not end"
  fi
}

# With I2: every state within the bounds.
run one-newcomer none -DN=4 -DT=2 -DLEN=2
run three-terms none -DN=4 -DT=3 -DLEN=1
run two-newcomers none -DN=5 -DT=2 -DLEN=1

# Without I2, and with other mistakes: the violation must be found.
search=-DBFS
run i2-off-double-vote 'led_by[t]==15' -DN=3 -DT=1 -DLEN=1 -DI2_OFF=1
run i2-off-lost-commit 'decided_in[(k-1)]>=t' -DN=3 -DT=2 -DLEN=1 -DI2_OFF=2
run two-of-one-slot 'slot_of' -DN=4 -DT=1 -DLEN=1 -DPLANT=1
search=
run joint-by-one-half 'led_by[t]==15' -DN=4 -DT=2 -DLEN=2 -DPLANT=2
run commit-left-behind 'led_by[t]==15' -DN=4 -DT=2 -DLEN=2 -DPLANT=3

# Two groups with copies of the same disks: with the floor keeper, and with less than that.
model=epochs.pml
run one-history none
run no-keeper 'acked' -DKEEPER=0
run answers-before-the-claim 'acked' -DCLAIM=0
run acknowledges-before-the-mark 'acked' -DSTRICT=0
run marks-without-comparison 'acked' -DCAS=0
run forgets-where-epochs-began 'acked' -DLINEAGE=0

# Who receives shares and the seed: today's rules, those of earlier releases, and single mistakes.
model=custody.pml
run custody none
run custody-with-keeper none -DKEEPER=1
run custody-with-processor-key none -DCHIP=1
search=-DBFS
run new-build-by-owners 'next_has_seed' -DREACH=1
run new-build-by-keeper 'next_has_seed' -DREACH=1 -DKEEPER=1
run released-shares 'share_leaked' -DBIND=0 -DCONFIRM=0 -DONLY=1 -DOLD_DISKS=0
run released-seed 'seed_leaked' -DBIND=0 -DCONFIRM=0 -DONLY=2 -DKEEPER=1
run not-bound 'seed_leaked' -DBIND=0 -DOLD_DISKS=0
run survivor-admits-builds 'seed_leaked' -DMEMORY=1
run unconfirmed-cluster-admits-builds 'seed_leaked' -DJOIN=0
run replayed-confirmation 'seed_leaked' -DFRESH=0
run confirmed-without-floor 'seed_leaked' -DNO_FLOOR=1

# The processor's derived key. The last six runs show known limits.
model=sealing.pml
search=
run sealing none
run newer-firmware 'opened_after_update' -DREACH=1
run without-measurement 'seed_leaked' -DFIELDS=30
run without-host-data 'seed_leaked' -DFIELDS=29
run without-policy 'seed_leaked' -DFIELDS=27
run without-level 'seed_leaked' -DFIELDS=23
run without-chip 'seed_leaked' -DFIELDS=15
run stale-level 'seed_leaked' -DSTALE=1
run retired-not-rotated 'seed_leaked' -DCLAIM=1
run prepared-too-early 'seed_leaked' -DCLAIM=2
run rotated-not-retired 'seed_leaked' -DCLAIM=3
run subverted-then-updated 'seed_leaked' -DFORGED=8
run imported-guest 'seed_leaked' -DFORGED=15
run old-disks 'rolled_back' -DKEEPER=0

# One vTPM quote for several handshakes.
model=batching.pml
search=
run batching none
run shared-quote 'accepted_by' -DREACH=1
run list-as-received 'ends_at_prover' -DINSERT=0
run nonce-without-channel 'ends_at_prover' -DCHANNEL=0
run old-hardware-report 'opened_at' -DREPORT=0
run strangers-fill-the-batch 'waiting' -DSHARE=0

# A stable mesh CA whose records a restore has lost.
model=revocation.pml
search=
run revocation none
run loss-not-marked 'live.revoked' -DMARK=0
run prepared-ca-not-marked 'live.revoked' -DMARK_NEXT=0
run marked-ca-keeps-crl 'live.revoked' -DDISTRUST=0
run marked-ca-stays 'live.current' -DREPLACE=0
run two-backups none -DBACKUPS=2 -DCAS=3
search=-DBFS
run former-ca-not-marked 'live.revoked' -DBACKUPS=2 -DCAS=3 -DMARK_FORMER=0

# A checkpoint before a gap in the history. The last run shows a known limit.
model=checkpoints.pml
search=
run checkpoints none
run own-position 'shown>checkpoint' -DPREDECESSOR=0
run checkpoint-without-epoch 'shown>checkpoint' -DEPOCH=0
run repeated-epoch 'shown>checkpoint' -DNEW_EPOCH=0

echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
