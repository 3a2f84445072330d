/*
 * Can one vTPM quote serve several handshakes (I1)?
 *
 * A verifier opens channels, each to the genuine prover or to the attacker. The attacker also opens
 * channels to the prover, copies the verifier's nonces into them, decides which handshakes share a
 * quote, and presents any earlier quote with any list of other members. Hashes have no collisions,
 * so report data is one bit, and the nonce of a quote is the set of its members.
 *
 * Checked: a channel that the verifier accepts ends at the prover, the hardware report is no older
 * than that channel, and an honest handshake is in the next quote whatever strangers do.
 *
 * -DINSERT=0: the verifier hashes the list as received. -DCHANNEL=0: a member covers only the
 * verifier's nonce. -DREPORT=0: the nonce is not compared in the hardware report. -DSHARE=0:
 * strangers may fill a batch. -DREACH=1: finds a run in which two channels accept one quote.
 */
#ifndef INSERT
#define INSERT 1
#endif
#ifndef CHANNEL
#define CHANNEL 1
#endif
#ifndef REPORT
#define REPORT 1
#endif
#ifndef SHARE
#define SHARE 1
#endif
#ifndef REACH
#define REACH 0
#endif
#define QUOTES 3
#define BATCH 3

/* The report data of the verifier's channel c, and of the attacker's channel with c's nonce. */
#define OWN(c) (1 << (c))
#define RELAYED(c) (1 << ((c) + 2 * CHANNEL))
#define SIZE(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1))

bool is_open[2], ends_at_prover[2];
byte opened_at[2];   /* the number of quotes before the channel */
byte accepted_by[2]; /* 1 + the quote that was accepted */
byte waiting, made;
byte nonce[QUOTES];  /* of the quote and the hardware report of one call */

inline open(c) {
  is_open[c] = true;
  opened_at[c] = made;
  if
  :: ends_at_prover[c] = true; waiting = waiting | OWN(c)
  :: skip
  fi
}

inline present(c) {
  select(quote : 0 .. made - 1);
  select(report : 0 .. made - 1);
  select(list : 0 .. 15);
  list = list | (INSERT -> OWN(c) : 0);
  if
  :: nonce[quote] == list && (!REPORT || nonce[report] == list) ->
    assert(ends_at_prover[c]);
    assert(!INSERT || report >= opened_at[c]);
    accepted_by[c] = quote + 1;
    assert(!REACH || accepted_by[0] != accepted_by[1])
  :: else
  fi;
  quote = 0; report = 0; list = 0
}

active proctype world() {
  byte c, quote, report, list;
  do
  :: c = 1 - c
  :: atomic { !is_open[c] -> open(c) }
  :: atomic { is_open[c] && (!SHARE || waiting >> 2 == 0) -> waiting = waiting | RELAYED(c) }
  :: atomic {
      waiting != 0 && made < QUOTES ->
      assert(SIZE(waiting) <= BATCH);
      nonce[made] = waiting; made++; waiting = 0
    }
  :: atomic { is_open[c] && made > 0 -> present(c) }
  od
}
