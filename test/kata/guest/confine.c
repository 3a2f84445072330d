/*
 * Usage: confine PROGRAM [ARGUMENT...]
 * Runs a program under a seccomp filter. The filter refuses vsock, which would lead out of this
 * machine. It also reports the capabilities that this process lacks as unknown to the kernel,
 * because Kata's agent requests all known ones when it changes its user.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))

/* Fails a system call with this first argument, if its second argument, masked, is `second`. */
static void refuse(unsigned call, unsigned first, unsigned mask, unsigned second, unsigned error) {
  struct sock_filter steps[] = {
      LOAD(nr),
      BPF_JUMP(BPF_JMP | BPF_JEQ, call, 0, 6),
      LOAD(args[0]),
      BPF_JUMP(BPF_JMP | BPF_JEQ, first, 0, 4),
      LOAD(args[1]),
      BPF_STMT(BPF_ALU | BPF_AND, mask),
      BPF_JUMP(BPF_JMP | BPF_JEQ, second, 0, 1),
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
  refuse(SYS_socket, AF_VSOCK, 0, 0, EAFNOSUPPORT);
  for (unsigned capability = 0; capability < 64; capability++) {
    if (prctl(PR_CAPBSET_READ, capability) != 0) continue;
    refuse(SYS_prctl, PR_CAPBSET_READ, ~0u, capability, EINVAL);
  }
  execv(arguments[1], arguments + 1);
  perror(arguments[1]);
  return 127;
}
