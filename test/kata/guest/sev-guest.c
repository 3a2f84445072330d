/*
 * Usage: sev-guest FILE COMMAND
 * A stand-in for /dev/sev-guest. It mounts a FUSE file over FILE, and answers SNP_GET_DERIVED_KEY
 * there in the background. The shell command gets the request's bytes in $REQUEST, as hex, and
 * prints those of the response. FILE.fuse must be the FUSE device.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <linux/sev-guest.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

static int fuse;
static struct {
  struct fuse_in_header header;
  struct fuse_ioctl_in ioctl;
  struct snp_guest_request_ioctl call;
  char rest[FUSE_MIN_READ_BUFFER];
} in;

static void reply(int error, void *body, size_t size) {
  if (error) size = 0;
  struct fuse_out_header header = {sizeof header + size, -error, in.header.unique};
  if (writev(fuse, (struct iovec[]){{&header, sizeof header}, {body, size}}, 2) < 0) perror("fuse");
}

/* Like the driver, it follows the call's pointers into the caller's memory. Returns an errno. */
static int derive(const char *command) {
  if (in.ioctl.cmd != SNP_GET_DERIVED_KEY) return ENOTTY;
  if (in.call.msg_version != 1) return EINVAL;
  unsigned char request[sizeof(struct snp_derived_key_req)];
  struct snp_derived_key_resp response;
  struct iovec own[] = {{request, sizeof request}, {&response, sizeof response}};
  struct iovec theirs[] = {{(void *)in.call.req_data, sizeof request},
                           {(void *)in.call.resp_data, sizeof response}};
  if (process_vm_readv(in.header.pid, own, 1, theirs, 1, 0) < 0) return EFAULT;
  char hex[2 * sizeof request + 1];
  for (size_t at = 0; at < sizeof request; at++) sprintf(hex + 2 * at, "%02x", request[at]);
  setenv("REQUEST", hex, 1);
  FILE *output = popen(command, "r");
  size_t count = fread(&response, sizeof response, 1, output);
  pclose(output);
  if (count != 1) return EIO;
  return process_vm_writev(in.header.pid, own + 1, 1, theirs + 1, 1, 0) < 0 ? EFAULT : 0;
}

int main(int count, char **arguments) {
  if (count != 3) return 2;
  char text[4096];
  snprintf(text, sizeof text, "%s.fuse", arguments[1]);
  fuse = open(text, O_RDWR | O_CLOEXEC);
  sprintf(text, "fd=%d,rootmode=100000,user_id=0,group_id=0,allow_other,default_permissions", fuse);
  if (fuse < 0 || mount("sev-guest", arguments[1], "fuse", 0, text) || daemon(1, 0)) {
    perror("sev-guest");
    return 1;
  }
  struct fuse_init_out init = {.major = 7, .minor = 31, .max_write = 4096};
  struct fuse_attr_out status = {.attr = {.ino = 1, .mode = S_IFREG | 0600, .nlink = 1}};
  static char zeros[sizeof(struct fuse_statfs_out)];
  while (read(fuse, &in, sizeof in) > 0) {
    switch (in.header.opcode) {
    case FUSE_INIT: reply(0, &init, sizeof init); break;
    case FUSE_GETATTR: reply(0, &status, sizeof status); break;
    case FUSE_STATFS: reply(0, zeros, sizeof(struct fuse_statfs_out)); break;
    case FUSE_OPEN: reply(0, zeros, sizeof(struct fuse_open_out)); break;
    case FUSE_IOCTL: reply(derive(arguments[2]), zeros, sizeof(struct fuse_ioctl_out)); break;
    default: reply(ENOSYS, 0, 0);
    }
  }
}
