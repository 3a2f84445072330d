/*
 * Revocation under a stable mesh CA, when a restore loses certificate records (I15).
 * The rules are those of packages/state-machine/src/state/certificates.
 *
 * Checked: after an update that revokes a workload, a peer with the current CRLs accepts none of
 * its earlier certificates, recorded or not. The active CA always has a CRL.
 *
 * -DMARK=0: a restore does not mark the active CA. -DMARK_NEXT=0: nor the prepared one.
 * -DREPLACE=0: an update keeps a marked CA. -DDISTRUST=0: a marked CA keeps its CRL.
 * -DMARK_FORMER=0: a restore does not mark former CAs.
 * -DBACKUPS=2: owners can return to a history that they gave up.
 */
#ifndef MARK
#define MARK 1
#endif
#ifndef MARK_NEXT
#define MARK_NEXT 1
#endif
#ifndef MARK_FORMER
#define MARK_FORMER 1
#endif
#ifndef REPLACE
#define REPLACE 1
#endif
#ifndef DISTRUST
#define DISTRUST 1
#endif
#ifndef BACKUPS
#define BACKUPS 1
#endif
#ifndef CAS
#define CAS 4
#endif
#define CERTIFICATES 2

/* Each field is a set of bits. */
typedef Cluster {
  byte current, prepared, known, incomplete, distrusted; /* CAs */
  byte recorded, listed;                                 /* certificates */
  byte revoked /* what the owners' updates in this history meant to revoke */
}

Cluster live, backup[BACKUPS];
byte issuer[CERTIFICATES];
byte cas = 1, issued = 0;

#define ACCEPTED(c) ((issuer[c] & live.known & ~live.distrusted) && !(live.listed & (1 << c)))
#define ESCAPED(c) ((live.revoked & (1 << c)) && ACCEPTED(c))
#define KEEPS_CA (!REPLACE || !((live.current | live.prepared) & live.incomplete))

inline clone(to, from) {
  to.current = from.current; to.prepared = from.prepared; to.known = from.known;
  to.incomplete = from.incomplete; to.distrusted = from.distrusted;
  to.recorded = from.recorded; to.listed = from.listed; to.revoked = from.revoked
}

inline activate(ca) { live.current = ca; live.known = live.known | ca; live.prepared = 0 }

inline update() {
  if
  :: KEEPS_CA
  :: cas < CAS -> activate((1 << cas)); cas++ /* also after a change of owners */
  fi
}

inline revoke() {
  live.revoked = (1 << issued) - 1;
  live.listed = live.recorded;
  live.distrusted = live.distrusted | (DISTRUST -> live.incomplete & live.known : 0)
}

inline restore(from) {
  clone(live, from);
  live.incomplete = live.incomplete | (MARK -> live.current : 0) | (MARK_NEXT -> live.prepared : 0);
  live.incomplete = live.incomplete | (MARK_FORMER -> live.known & ~live.current : 0)
}

init {
  activate(1);
  do
  :: atomic {
       if
       :: issued < CERTIFICATES ->
          issuer[issued] = live.current; live.recorded = live.recorded | (1 << issued); issued++
       :: KEEPS_CA || cas < CAS -> update()
       :: KEEPS_CA || cas < CAS -> revoke(); update()
       :: !live.prepared && cas < CAS -> live.prepared = 1 << cas; cas++
       :: live.prepared -> activate(live.prepared)
       :: /* rotate mesh-ca retire */
          live.distrusted = live.distrusted | (live.incomplete & live.known & ~live.current)
       :: clone(backup[0], live)
       :: clone(backup[BACKUPS - 1], live)
       :: backup[0].current -> restore(backup[0])
       :: backup[BACKUPS - 1].current -> restore(backup[BACKUPS - 1])
       fi;
       assert(!ESCAPED(0) && !ESCAPED(1));
       assert(!(live.current & live.distrusted))
     }
  od
}
