/*
 * A seed that is wrapped with the processor's derived key; packages/coordinator/src/sealing.
 *
 * One replica stands for the cluster. Owners upgrade it from build 0 to build 1, update its
 * firmware from level 0 to level 1, retire both, and rotate the seed, in any order. The host keeps
 * every disk. It runs its own code in build 0, on level 0, on a chip of its own, and in any guest
 * with another measurement, other host data (such as a workload) or debugging.
 *
 * Checked: the host never learns a seed that was prepared after both retirements, and the cluster
 * never reopens from an old disk.
 *
 * -DFIELDS=n   the mask of what the key depends on
 * -DSTALE=1    the replica wraps at the level at which it started
 * -DCLAIM=1    claims that retiring protects the active seed
 * -DCLAIM=2    claims that it suffices to activate a seed after retiring
 * -DCLAIM=3    claims that a rotation suffices without retiring
 * -DFORGED=n   the fields that the host can forge: the level, in a guest that it subverted before
 *              a live update, or all but the chip, in a guest that it imports
 * -DKEEPER=0   there is no floor keeper
 * -DREACH=1    instead, look for a run in which newer firmware opens a disk
 */
#define MEASUREMENT 1
#define HOST_DATA 2
#define POLICY 4
#define LEVEL 8
#define CHIP 16
#ifndef FIELDS
#define FIELDS 31
#endif
#ifndef FORGED
#define FORGED 0
#endif
#ifndef STALE
#define STALE 0
#endif
#ifndef CLAIM
#define CLAIM 0
#endif
#ifndef KEEPER
#define KEEPER 1
#endif
#ifndef REACH
#define REACH 0
#endif
#define SEEDS 3

/* A guest has a bit for each field in which it differs from the fully updated replica. */
#define KEY(guest) ((guest) & FIELDS)
#define IS_HELD(seed, guest) wrapped[(seed) * 32 + KEY(guest)]
#define ALL_RETIRED (accepted == 0)

bool wrapped[SEEDS * 32];
bool is_protected[SEEDS];
byte replica = HOST_DATA | LEVEL;
byte accepted = HOST_DATA | LEVEL;
byte in_use;
bool prepared, seed_leaked, rolled_back, opened_after_update;

/* Firmware derives the keys of its own level and of lower ones. */
inline request(from) { if :: guest = from :: guest = from | LEVEL fi }

init {
  byte guest, seed;
  do
  :: atomic {
       if
       :: IS_HELD(in_use, replica | (STALE -> LEVEL : 0)) = true
       /* The host replaces the replica with any that the manifest accepts. */
       :: replica = (replica ^ HOST_DATA) & accepted
       :: replica = (replica ^ LEVEL) & accepted
       /* Owners retire what no replica runs. */
       :: accepted = replica;
          is_protected[in_use] = is_protected[in_use] || (CLAIM == 1 && ALL_RETIRED)
       :: !prepared && in_use + 1 < SEEDS ->
          prepared = true; is_protected[in_use + 1] = ALL_RETIRED || CLAIM == 3
       /* Members hold the prepared seed in memory. */
       :: prepared && replica != 0 -> IS_HELD(in_use + 1, replica) = true
       :: prepared ->
          prepared = false; in_use++;
          is_protected[in_use] = is_protected[in_use] || (CLAIM == 2 && ALL_RETIRED)
       /* The host asks for a key from any guest that differs in some field. */
       :: select (seed : 1 .. 31); request((seed & ~FORGED));
          seed_leaked = is_protected[in_use] && IS_HELD(in_use, guest);
          assert(!seed_leaked)
       /* After a power cut, the host gives the replica a disk of any age. */
       :: select (seed : 0 .. in_use); request(replica);
          if
          :: IS_HELD(seed, guest) && (!KEEPER || seed == in_use) ->
             rolled_back = seed < in_use;
             opened_after_update = REACH && guest != replica;
             assert(!rolled_back);
             assert(!opened_after_update)
          :: else
          fi
       fi;
       guest = 0; seed = 0
     }
  od
}
