/*
 * A verifier with a checkpoint, and no hash links from it to the transition that the host presents
 * (I6, I12). The rule is isAfter in packages/client/src/trust/owner-history.ts.
 *
 * Owners extend a history, and may restore any earlier state of it. They sign only the hash of the
 * predecessor, so the host chooses the generation and epoch of the presented transition itself.
 *
 * Checked: the verifier accepts nothing that was signed before its checkpoint, and everything
 * that descends from it.
 *
 * -DPREDECESSOR=0: the transition's own position counts. -DEPOCH=0: a checkpoint has no epoch.
 * -DNEW_EPOCH=0: a restore can repeat the number of an epoch.
 */
#ifndef PREDECESSOR
#define PREDECESSOR 1
#endif
#ifndef EPOCH
#define EPOCH 1
#endif
#ifndef NEW_EPOCH
#define NEW_EPOCH 1
#endif
#define LAST 6

/* Transitions, in the order in which owners signed them. */
byte previous[LAST + 1], generation[LAST + 1], epoch[LAST + 1];
byte ancestors[LAST + 1]; /* a set of bits */

#define IS_LATER(g, e) (g > generation[checkpoint] && (!EPOCH || e >= epoch[checkpoint]))

init {
  byte next, before, checkpoint, shown;
  bool accepted;

  for (next : 1 .. LAST) {
    atomic {
      before = next - 1;
      do :: before > 0 -> before-- :: break od;
      if
      :: before == next - 1 -> epoch[next] = epoch[before]
      :: epoch[next] = (NEW_EPOCH -> epoch[next - 1] : epoch[before]) + 1 /* a recovery */
      fi;
      previous[next] = before;
      generation[next] = generation[before] + 1;
      ancestors[next] = ancestors[before] | (1 << before)
    }
  }

  atomic {
    select (checkpoint : 0 .. LAST);
    select (shown : 1 .. LAST);
    before = previous[shown];
    accepted = before == checkpoint ||
               (PREDECESSOR -> IS_LATER(generation[before], epoch[before]) : IS_LATER(255, 255));
    assert(!accepted || shown > checkpoint);
    assert(accepted || !(ancestors[shown] & (1 << checkpoint)))
  }
}
