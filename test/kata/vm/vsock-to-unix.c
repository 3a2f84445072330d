// Usage: vsock-to-unix DIRECTORY PROGRAM [ARGUMENT...]
//
// Runs a Kata shim on a machine without vhost-vsock. In the program and its descendants, an
// AF_VSOCK socket is a Unix socket, and connecting it to context ID N connects it to
// DIRECTORY/N.sock. No real AF_VSOCK socket is created: if the supervisor dies, socket() fails.
//
// The Go shim makes its system calls without libc, so this uses seccomp and not LD_PRELOAD.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <linux/vhost.h>
#include <linux/vm_sockets.h>

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define SKIP_UNLESS(value, count) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, count)
#define RETURN(action) BPF_STMT(BPF_RET | BPF_K, action)
#define ON_CALL(call) SKIP_UNLESS(call, 1), RETURN(SECCOMP_RET_USER_NOTIF)
#define ON_ARGUMENT(call, index, value, action)                                                    \
  SKIP_UNLESS(call, 4), LOAD(args[index]), SKIP_UNLESS(value, 1), RETURN(action),                  \
      RETURN(SECCOMP_RET_ALLOW)

static struct sock_filter rules[] = {
    LOAD(arch),
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AUDIT_ARCH_X86_64, 1, 0),
    RETURN(SECCOMP_RET_KILL_PROCESS),
    LOAD(nr),
    ON_ARGUMENT(SYS_socket, 0, AF_VSOCK, SECCOMP_RET_USER_NOTIF),
    ON_ARGUMENT(SYS_connect, 2, sizeof(struct sockaddr_vm), SECCOMP_RET_USER_NOTIF),
    // Succeeds with every context ID. The shims choose theirs at random.
    ON_ARGUMENT(SYS_ioctl, 1, VHOST_VSOCK_SET_GUEST_CID, SECCOMP_RET_ERRNO | 0),
    ON_CALL(SYS_getsockname),
    ON_CALL(SYS_getpeername),
    RETURN(SECCOMP_RET_ALLOW),
};

// Results of a handler, other than 0 or a negative error number.
enum { PASS_TO_KERNEL = 1, ANSWERED };

static const char *directory;
static int listener;
static struct seccomp_notif call;

// Reads or writes the memory to which an argument of the call points.
static int copy(typeof(process_vm_readv) *direction, int argument, void *bytes, size_t size) {
  struct iovec own = {bytes, size}, other = {(void *)call.data.args[argument], size};
  return direction(call.pid, &own, 1, &other, 1, 0) == (ssize_t)size;
}

// A duplicate of the descriptor that is the first argument of the call.
static int borrow_descriptor(void) {
  char line[256];
  int process = -1;
  snprintf(line, sizeof line, "/proc/%u/status", call.pid);
  FILE *status = fopen(line, "r");
  if (status == NULL) return -1;
  while (fgets(line, sizeof line, status) && sscanf(line, "Tgid: %d", &process) != 1) continue;
  fclose(status);
  int handle = syscall(SYS_pidfd_open, process, 0);
  int descriptor = syscall(SYS_pidfd_getfd, handle, (int)call.data.args[0], 0);
  close(handle);
  return descriptor;
}

static int on_socket(void) {
  int type = call.data.args[1], descriptor = socket(AF_UNIX, type, 0);
  if (descriptor < 0) return -errno;
  struct seccomp_notif_addfd add = {.id = call.id, .flags = SECCOMP_ADDFD_FLAG_SEND};
  add.srcfd = descriptor;
  add.newfd_flags = type & SOCK_CLOEXEC;
  int result = ioctl(listener, SECCOMP_IOCTL_NOTIF_ADDFD, &add) < 0 ? -errno : ANSWERED;
  close(descriptor);
  return result;
}

static int on_connect(void) {
  struct sockaddr_vm wanted;
  if (!copy(process_vm_readv, 1, &wanted, sizeof wanted) || wanted.svm_family != AF_VSOCK) {
    return PASS_TO_KERNEL;
  }
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  snprintf(address.sun_path, sizeof address.sun_path, "%s/%u.sock", directory, wanted.svm_cid);
  int descriptor = borrow_descriptor();
  int failed = connect(descriptor, (struct sockaddr *)&address, sizeof address);
  close(descriptor);
  // The Go shim retries without a pause, which would take a processor from the booting guest.
  if (failed) usleep(200000);
  return failed ? -ECONNRESET : 0;
}

// The Go shim requires both ends of its connection to have vsock addresses.
static int on_address(void) {
  struct sockaddr_un peer = {0};
  socklen_t size = sizeof peer;
  int descriptor = borrow_descriptor();
  getpeername(descriptor, (struct sockaddr *)&peer, &size);
  close(descriptor);
  struct sockaddr_vm address = {.svm_family = AF_VSOCK};
  size_t prefix = strlen(directory);
  if (peer.sun_family != AF_UNIX || strncmp(peer.sun_path, directory, prefix) != 0 ||
      sscanf(peer.sun_path + prefix, "/%u.sock", &address.svm_cid) != 1) {
    return PASS_TO_KERNEL;
  }
  size = sizeof address;
  return copy(process_vm_writev, 1, &address, size) && copy(process_vm_writev, 2, &size, sizeof size)
             ? 0
             : -EFAULT;
}

static int handle(void) {
  switch (call.data.nr) {
  case SYS_socket: return on_socket();
  case SYS_connect: return on_connect();
  default: return on_address();
  }
}

// Answers calls until no process has the filter any more.
static void supervise(void) {
  struct pollfd waiting = {.fd = listener, .events = POLLIN};
  while (poll(&waiting, 1, -1) > 0 && (waiting.revents & POLLIN)) {
    memset(&call, 0, sizeof call);
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) < 0) continue;
    int result = handle();
    if (result == ANSWERED) continue;
    struct seccomp_notif_resp response = {.id = call.id};
    if (result == PASS_TO_KERNEL) response.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
    else response.error = result;
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
  }
}

// The supervisor takes the listener out of the program's process, which then calls exec. It is a
// daemon, because a shim starts a daemon too and containerd waits until their output is closed.
static void start_supervisor(pid_t program, int channel) {
  int number;
  if (daemon(0, 0) < 0 || read(channel, &number, sizeof number) != sizeof number) _exit(1);
  listener = syscall(SYS_pidfd_getfd, syscall(SYS_pidfd_open, program, 0), number, 0);
  if (listener < 0 || write(channel, "", 1) != 1) _exit(1);
  close_range(3, listener - 1, 0);
  close_range(listener + 1, ~0U, 0);
  supervise();
  _exit(0);
}

int main(int count, char **arguments) {
  if (count < 3) errx(2, "usage: vsock-to-unix DIRECTORY PROGRAM [ARGUMENT...]");
  directory = arguments[1];
  int channel[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, channel) < 0) err(1, "socketpair");
  pid_t program = getpid(), child = fork();
  if (child == 0) {
    close(channel[0]);
    start_supervisor(program, channel[1]);
  }
  close(channel[1]);
  waitpid(child, NULL, 0);

  struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
  int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  int number = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
  if (number < 0) err(1, "seccomp");
  char taken;
  if (write(channel[0], &number, sizeof number) < 0 || read(channel[0], &taken, 1) != 1) {
    errx(1, "the supervisor did not start");
  }
  execvp(arguments[2], arguments + 2);
  err(127, "%s", arguments[2]);
}
