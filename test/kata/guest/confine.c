/*
 * Usage: confine PROGRAM [ARGUMENT...]
 * Runs a program under a seccomp filter. The filter refuses vsock, which would lead out of this
 * machine. It also reports the capabilities that this process lacks as unknown to the kernel,
 * because Kata's agent requests all known ones when it changes its user.
 *
 * Finally, it skips the read-only mount of sysfs in containers. A kernel without configfs has no
 * /sys/kernel/config there, and Witan's containers need that mount point.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LOAD(offset) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)
#define ARGUMENT(index) LOAD(offsetof(struct seccomp_data, args) + 8 * (index))

/* Skips a system call that has these values in two arguments, and returns `error` or success. */
static void skip(unsigned call, int at, unsigned value, int and_at, unsigned and_value, int error) {
  struct sock_filter steps[] = {
      LOAD(offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ, call, 0, 5),
      ARGUMENT(at),
      BPF_JUMP(BPF_JMP | BPF_JEQ, value, 0, 3),
      ARGUMENT(and_at),
      BPF_JUMP(BPF_JMP | BPF_JEQ, and_value, 0, 1),
      BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | error),
      BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {sizeof steps / sizeof *steps, steps};
  if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0) return;
  perror("confine: seccomp");
  exit(126);
}

int main(int count, char **arguments) {
  if (count < 2) return 2;
  const unsigned sysfs_flags = MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC;
  skip(SYS_socket, 0, AF_VSOCK, 0, AF_VSOCK, EAFNOSUPPORT);
  skip(SYS_mount, 3, sysfs_flags, 3, sysfs_flags, 0);
  for (unsigned capability = 0; capability < 64; capability++) {
    if (prctl(PR_CAPBSET_READ, capability) != 0) continue;
    skip(SYS_prctl, 0, PR_CAPBSET_READ, 1, capability, EINVAL);
  }
  execv(arguments[1], arguments + 1);
  perror(arguments[1]);
  return 127;
}
