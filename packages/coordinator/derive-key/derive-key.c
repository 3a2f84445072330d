/*
 * Sends one SNP_GET_DERIVED_KEY request to /dev/sev-guest, because Node has no ioctl.
 *
 * It reads the request from standard input, and writes the response to standard output. The exit
 * code is 0, or the errno of the step that failed.
 *
 * The program is for x86-64 Linux and uses no C library. After a change, run
 * `npm run generate -- --launcher`.
 */
#include <asm/unistd.h>
#include <linux/errno.h>
#include <linux/fcntl.h>
#include <linux/ioctl.h>
#include <linux/sev-guest.h>

static long system_call(long number, long first, long second, long third) {
  long result;
  __asm__ volatile("syscall"
                   : "=a"(result)
                   : "a"(number), "D"(first), "S"(second), "d"(third)
                   : "rcx", "r11", "memory");
  return result;
}

static struct snp_derived_key_req request;
static struct snp_derived_key_resp response;
static struct snp_guest_request_ioctl call;

/* Returns 0 or a negative errno. */
static long derive(void) {
  if (system_call(__NR_read, 0, (long)&request, sizeof request) != sizeof request) return -EINVAL;
  long device = system_call(__NR_open, (long)"/dev/sev-guest", O_RDWR, 0);
  if (device < 0) return device;
  call.msg_version = 1;
  call.req_data = (__u64)&request;
  call.resp_data = (__u64)&response;
  long result = system_call(__NR_ioctl, device, SNP_GET_DERIVED_KEY, (long)&call);
  if (result < 0) return result;
  if (call.exitinfo2 != 0) return -EIO;
  return system_call(__NR_write, 1, (long)&response, sizeof response) == sizeof response ? 0 : -EIO;
}

__attribute__((force_align_arg_pointer)) _Noreturn void _start(void) {
  long code = -derive();
  for (;;) system_call(__NR_exit_group, code, 0, 0);
}
