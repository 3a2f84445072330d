/*
 * Custody of recovery shares and the seed (I12); packages/replica/src/custody.ts.
 *
 * The owners' cluster had manifest OLD, which lists the builds CURRENT and RETIRED, and now has NEW,
 * which lists CURRENT and NEXT. The host runs a second cluster with manifest THEIRS, which lists
 * CURRENT and UNLISTED. It chooses each process's build and disks, who talks to whom, which replica
 * an owner reaches, and whether the floor keeper answers. RETIRED and UNLISTED run the host's code.
 *
 * Checked: only builds that NEW lists ever hold a share or the seed of the owners' cluster.
 *
 * -DBIND=0         processes are not bound to one cluster (releases cf8e21d and 347d056)
 * -DCONFIRM=0      a recovered manifest admits other builds at once (the same releases)
 * -DMEMORY=1       a surviving process counts its own manifest as confirmed
 * -DJOIN=0         a cluster that recovered unconfirmed admits other builds
 * -DFRESH=0        a confirmation does not name its recovery, so the host can replay one
 * -DNO_FLOOR=1     owners without a floor confirm a manifest
 * -DKEEPER=1       a floor keeper is configured
 * -DCHIP=1      the processor's key is the provider, so NEXT opens disks too; see sealing.pml
 * -DOLD_DISKS=0    the host has neither a disk nor a paused process with OLD
 * -DONLY=1, 2      check only shares, or only the seed
 * -DREACH=1        instead, look for a run in which NEXT receives the seed
 */
#ifndef BIND
#define BIND 1
#endif
#ifndef CONFIRM
#define CONFIRM 1
#endif
#ifndef MEMORY
#define MEMORY 0
#endif
#ifndef JOIN
#define JOIN CONFIRM
#endif
#ifndef FRESH
#define FRESH 1
#endif
#ifndef NO_FLOOR
#define NO_FLOOR 0
#endif
#ifndef KEEPER
#define KEEPER 0
#endif
#ifndef CHIP
#define CHIP 0
#endif
#ifndef OLD_DISKS
#define OLD_DISKS 1
#endif
#ifndef ONLY
#define ONLY 0
#endif
#ifndef REACH
#define REACH 0
#endif
#define N 3

/* Builds, manifests and disks are bits, so a set of them is a mask. */
#define CURRENT 1
#define NEXT 2
#define RETIRED 4
#define UNLISTED 8
#define OLD 1
#define NEW 2
#define THEIRS 4
#define OURS (OLD | NEW)
#define LISTED(m) (m == OLD -> CURRENT | RETIRED : (m == NEW -> CURRENT | NEXT : CURRENT | UNLISTED))

typedef Process {
  byte build;
  byte disks;     /* journals on its volume */
  byte manifest;  /* of its cluster, or of the best log that it has opened; 0 for none */
  byte bound;     /* 0, OURS or THEIRS */
  bool leads;     /* a quorum confirms its manifest, so it can admit members */
  bool survivor;
  bool unconfirmed;
  bool share;     /* a threshold of the owners' shares */
  bool floor;     /* which came with the owners' floor, at NEW */
  bool seed
}

Process all[N];
bool got_share, got_seed;
bool share_leaked, seed_leaked, next_has_seed;

#define P all[p]
#define Q all[q]
#define HONEST(x) (x.build & (CURRENT | NEXT))
#define MAY_BIND(x, cluster) (!BIND || x.bound == 0 || x.bound == cluster)
#define TWINS (P.build == Q.build)
/* Before a manifest, a peer must be similar. */
#define ACCEPTED (P.manifest == 0 -> TWINS : (LISTED(P.manifest) & Q.build) != 0)
/* The host's code claims any binding. */
#define SAME_CLUSTER (!BIND || (P.bound != 0 && (!HONEST(Q) || Q.bound == P.bound)))
#define VOUCHED (KEEPER -> P.manifest == NEW : \
                 P.share && (P.floor -> P.manifest == NEW : NO_FLOOR))
#define CONFIRMED (!CONFIRM || P.manifest == THEIRS || VOUCHED || (MEMORY && P.survivor))

inline pick(x) { if :: x = 0 :: x = 1 :: x = 2 fi }

inline start() {
  if :: P.build = CURRENT :: P.build = NEXT :: P.build = RETIRED :: P.build = UNLISTED fi;
  if
  :: !HONEST(P)
  :: HONEST(P) ->
     if :: OLD_DISKS -> P.disks = OLD :: P.disks = NEW :: skip fi;
     if :: P.disks = P.disks | THEIRS :: skip fi
  /* A member of the host's cluster that has lost its leader. */
  :: P.build == CURRENT -> P.manifest = THEIRS; P.bound = THEIRS
  /* A member of the owners' cluster that the host paused, perhaps long ago. */
  :: P.build == CURRENT ->
     if :: OLD_DISKS -> P.manifest = OLD :: P.manifest = NEW fi;
     P.bound = OURS; P.seed = true; P.survivor = true
  fi
}

inline receive() {
  assert(!HONEST(Q) || MAY_BIND(Q, OURS) || !(got_share || got_seed));
  Q.floor = Q.floor || (got_share && P.floor);
  Q.share = Q.share || got_share;
  Q.seed = Q.seed || got_seed;
  share_leaked = ONLY != 2 && Q.share && !HONEST(Q);
  seed_leaked = ONLY != 1 && Q.seed && !HONEST(Q);
  next_has_seed = REACH && Q.build == NEXT && P.build != NEXT && got_seed;
  assert(!share_leaked);
  assert(!seed_leaked);
  assert(!next_has_seed);
  got_share = false; got_seed = false
}

init {
  byte p, q;
  atomic { p = 0; start(); p = 1; start(); p = 2; start(); p = 0 }
  do
  :: atomic {
       pick(p);
       if
       /* An owner attests a replica against NEW, and submits shares with or without a floor. */
       :: HONEST(P) && !P.leads && MAY_BIND(P, OURS) ->
          P.share = true; P.bound = OURS;
          if :: P.floor = true :: skip fi
       /* It opens the owners' disk with shares, a peer's seed, or the provider of CURRENT. */
       :: HONEST(P) && P.manifest == 0 && (P.disks & OURS) && MAY_BIND(P, OURS) &&
          (P.share || P.seed || P.build == CURRENT || CHIP) ->
          P.seed = true; P.bound = OURS; P.manifest = P.disks & OURS
       /* It opens the host's disk, whose shares the host has. */
       :: HONEST(P) && P.manifest == 0 && (P.disks & THEIRS) && MAY_BIND(P, THEIRS) ->
          P.bound = THEIRS; P.manifest = THEIRS
       /* The cluster reopens, unless the keeper or a floor is ahead of it. */
       :: HONEST(P) && (P.manifest & OURS) && !P.leads &&
          (P.manifest == NEW || !(KEEPER || P.floor)) ->
          P.unconfirmed = !CONFIRMED; P.leads = true; P.share = false; P.floor = false
       /* Owners confirm: their client refuses a cluster below its floor. */
       :: P.leads && (P.manifest == NEW || !FRESH) -> P.unconfirmed = false
       :: true ->
          pick(q);
          if
          :: p == q || !HONEST(P) || !ACCEPTED
          :: else ->
             if
             /* A recovery notice. It binds an unbound receiver. */
             :: !P.leads && Q.bound == 0 && HONEST(Q) -> Q.bound = P.bound
             :: !P.leads && !Q.leads && SAME_CLUSTER ->
                got_share = P.share && (TWINS || !CONFIRM);
                got_seed = P.seed && P.manifest != 0 && (TWINS || CONFIRMED);
                receive()
             /* A join answer. */
             :: P.leads && MAY_BIND(Q, OURS) && (TWINS || !P.unconfirmed || !JOIN) ->
                got_seed = true; receive();
                Q.bound = OURS; Q.manifest = P.manifest; Q.unconfirmed = P.unconfirmed;
                Q.leads = true; Q.share = false; Q.floor = false
             :: else
             fi
          fi
       fi;
       p = 0; q = 0
     }
  od
}
