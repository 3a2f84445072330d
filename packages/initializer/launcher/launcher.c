/*
 * Prepares a process of an application container, and then replaces itself with the application.
 *
 *     LAUNCHER [OPTION...] MARKER PROGRAM [ARGUMENT...]
 *     LAUNCHER --make-fifos PATH PATH...
 *
 *     --log=NAME       send both output streams to the log sidecar; must be the first option
 *     --file=PATH      exit unless PATH has the contents of /witan-files/PATH/file
 *     --variable=NAME  replace the placeholders in this environment variable
 *     --arguments      replace the placeholders in PROGRAM and its arguments
 *
 * MARKER is `--` or `--from-image`. PROGRAM is looked up in PATH unless it contains a slash. The
 * placeholder <witan-secret:SECRET/KEY> stands for the contents of /witan-variables/SECRET/KEY.
 * If the launcher's own name contains `check-hosts`, it checks /etc/hosts. If it contains
 * `discard-output`, it redirects standard output and standard error to /dev/null.
 *
 * The program is for x86-64 Linux and uses no C library, so it needs nothing from the image. After
 * a change, run `npm run generate -- --launcher`.
 */

enum { SYS_READ = 0, SYS_WRITE = 1, SYS_OPEN = 2, SYS_CLOSE = 3, SYS_FSTAT = 5, SYS_DUP2 = 33 };
enum { SYS_EXECVE = 59, SYS_EXIT_GROUP = 231 };
enum { SYS_POLL = 7, SYS_RT_SIGPROCMASK = 14, SYS_IOCTL = 16, SYS_GETPID = 39, SYS_CLONE = 56 };
enum { SYS_FCNTL = 72, SYS_GETPPID = 110, SYS_MKNOD = 133 };
enum { EEXIST = 17, FIONREAD = 0x541b, F_SETPIPE_SZ = 1031, POLLOUT = 4, SIG_SETMASK = 2 };
enum { O_RDONLY = 0, O_WRONLY = 1, O_RDWR = 2, O_NONBLOCK = 04000, O_CLOEXEC = 02000000 };
enum { S_IFMT = 0170000, S_IFREG = 0100000, S_IFIFO = 010000, READABLE_BY_ALL = 0444 };
enum { EXIT_UNTRUSTED = 78, EXIT_CANNOT_RUN = 127 };
enum { HOSTS_BYTES_MAX = 64 << 10 };

struct stat {
  long device, inode, links;
  unsigned mode, user, group, padding;
  long special_device, size, rest[11];
};

/* The contents of a file. `bytes` is null if it is not a regular file that could be read. */
struct file {
  const char *bytes;
  long size;
  unsigned mode;
};

static long system_call4(long number, long first, long second, long third, long fourth) {
  register long r10 __asm__("r10") = fourth;
  long result;
  __asm__ volatile("syscall"
                   : "=a"(result)
                   : "a"(number), "D"(first), "S"(second), "d"(third), "r"(r10)
                   : "rcx", "r11", "memory");
  return result;
}

static long system_call(long number, long first, long second, long third) {
  return system_call4(number, first, second, third, 0);
}

static _Noreturn void exit_with(int code) {
  for (;;) system_call(SYS_EXIT_GROUP, code, 0, 0);
}

/* Strings */

/* The length of `text` up to the first `stop`, or up to its end. */
static long length_until(const char *text, char stop) {
  long length = 0;
  while (text[length] != '\0' && text[length] != stop) length++;
  return length;
}

static long length_of(const char *text) { return length_until(text, '\0'); }

/* The rest of `text` if it starts with `prefix`, and otherwise null. */
static const char *after(const char *text, const char *prefix) {
  for (; *prefix != '\0'; text++, prefix++) {
    if (*text != *prefix) return 0;
  }
  return text;
}

static int equals(const char *text, const char *other) {
  const char *rest = after(text, other);
  return rest && *rest == '\0';
}

static int contains(const char *text, const char *part) {
  for (; *text != '\0'; text++) {
    if (after(text, part)) return 1;
  }
  return 0;
}

/* The subject is a name or a path, never a value: the host may read standard error. */
static _Noreturn void fail(int code, const char *reason, const char *subject) {
  const char *parts[] = {"witan: ", reason, subject, "\n"};
  for (int at = 0; at < 4; at++) system_call(SYS_WRITE, 2, (long)parts[at], length_of(parts[at]));
  exit_with(code);
}

/* Memory: strings are built at the end of a buffer, whose unused pages cost nothing. */

struct buffer {
  long used;
  /* Linux accepts at most 6 MiB of arguments and environment variables. */
  char bytes[8 << 20];
};

/* `results` goes to the application. `scratch` is emptied by each step that uses it. */
static struct buffer results, scratch;

static char *allocate(struct buffer *buffer, long size) {
  if (size > (long)sizeof buffer->bytes - buffer->used) fail(EXIT_CANNOT_RUN, "too much data", "");
  buffer->used += size;
  return buffer->bytes + buffer->used - size;
}

static char *append(struct buffer *buffer, const char *bytes, long size) {
  char *copy = allocate(buffer, size);
  for (long at = 0; at < size; at++) copy[at] = bytes[at];
  return copy;
}

static char *append_text(struct buffer *buffer, const char *text) {
  return append(buffer, text, length_of(text));
}

static void terminate(struct buffer *buffer) { append(buffer, "", 1); }

/* Reads a file of at most `size_max` bytes into `scratch`, followed by a NUL byte. */
static struct file read_file(const char *path, long size_max) {
  struct file file = {0, 0, 0};
  struct stat status;
  long descriptor = system_call(SYS_OPEN, (long)path, O_RDONLY | O_NONBLOCK, 0);
  if (descriptor < 0) return file;
  if (system_call(SYS_FSTAT, descriptor, (long)&status, 0) == 0 &&
      (status.mode & S_IFMT) == S_IFREG && status.size <= size_max) {
    /* Asking for one more byte detects a file that is longer than its reported size. */
    char *bytes = allocate(&scratch, status.size + 1);
    if (system_call(SYS_READ, descriptor, (long)bytes, status.size + 1) == status.size) {
      bytes[status.size] = '\0';
      file = (struct file){bytes, status.size, status.mode};
    }
  }
  system_call(SYS_CLOSE, descriptor, 0, 0);
  return file;
}

/* The largest value in a ConfigMap or Secret. */
enum { VALUE_BYTES_MAX = 1 << 20 };

/* Steps */

static int starts_with_localhost(const char *text) {
  static const char name[] = "localhos";
  for (int at = 0; name[at] != '\0'; at++) {
    if ((text[at] | 0x20) != name[at]) return 0; /* in either case; NUL never matches */
  }
  return 1;
}

/*
 * The file must start with the kubelet's lines for localhost, must not name it again, and must be
 * ASCII. A resolver that cannot read the file would ask the host, so the mode counts too.
 */
static int is_hosts_file_trusted(void) {
  static const char head[] = "# Kubernetes-managed hosts file.\n"
                             "127.0.0.1\tlocalhost\n"
                             "::1\tlocalhost ip6-localhost ip6-loopback\n";
  scratch.used = 0;
  struct file hosts = read_file("/etc/hosts", HOSTS_BYTES_MAX);
  if (!hosts.bytes || (hosts.mode & READABLE_BY_ALL) != READABLE_BY_ALL) return 0;
  const char *rest = after(hosts.bytes, head);
  if (!rest) return 0;
  for (; rest < hosts.bytes + hosts.size; rest++) {
    if ((*rest & 0x80) || starts_with_localhost(rest)) return 0;
  }
  return 1;
}

/* Compares a file that the host has copied in with the copy that the initializer has verified. */
static int is_file_trusted(const char *path) {
  scratch.used = 0;
  const char *verified = append_text(&scratch, "/witan-files");
  append_text(&scratch, path);
  append_text(&scratch, "/file");
  terminate(&scratch);
  struct file expected = read_file(verified, VALUE_BYTES_MAX);
  struct file found = read_file(path, VALUE_BYTES_MAX);
  if (!expected.bytes || !found.bytes || expected.size != found.size) return 0;
  for (long at = 0; at < found.size; at++) {
    if (found.bytes[at] != expected.bytes[at]) return 0;
  }
  return 1;
}

/* Appends the value of SECRET/KEY to `results`. */
static void append_value(const char *key, long key_length) {
  scratch.used = 0;
  const char *path = append_text(&scratch, "/witan-variables/");
  append(&scratch, key, key_length);
  terminate(&scratch);
  /* The host may have written the placeholder. Names of Secrets and keys never start with `..`. */
  if (contains(path, "/..")) fail(EXIT_UNTRUSTED, "invalid placeholder", "");
  struct file value = read_file(path, VALUE_BYTES_MAX);
  if (!value.bytes) fail(EXIT_UNTRUSTED, "cannot read ", path);
  if (length_of(value.bytes) != value.size) fail(EXIT_UNTRUSTED, "NUL byte in ", path);
  append(&results, value.bytes, value.size);
}

/* A copy of `text` with its placeholders replaced. Values are not searched for placeholders. */
static char *filled(const char *text) {
  char *copy = allocate(&results, 0);
  while (*text != '\0') {
    const char *key = after(text, "<witan-secret:");
    long length = key ? length_until(key, '>') : 0;
    if (key && key[length] == '>') {
      append_value(key, length);
      text = key + length + 1;
    } else {
      append(&results, text++, 1);
    }
  }
  terminate(&results);
  return copy;
}

/* The entry NAME=value, or null. */
static char **find_variable(char **environment, const char *name) {
  for (; *environment; environment++) {
    const char *rest = after(*environment, name);
    if (rest && *rest == '=') return environment;
  }
  return 0;
}

static long open_or_fail(const char *path, long flags) {
  long descriptor = system_call(SYS_OPEN, (long)path, flags | O_CLOEXEC, 0);
  if (descriptor < 0) fail(EXIT_CANNOT_RUN, "cannot open ", path);
  return descriptor;
}

static void redirect_output(const char *path, long flags) {
  long target = open_or_fail(path, flags);
  if (system_call(SYS_DUP2, target, 1, 0) < 0 || system_call(SYS_DUP2, target, 2, 0) < 0) {
    fail(EXIT_CANNOT_RUN, "cannot open ", path);
  }
}

/*
 * Encrypted logs. The program writes directly to the FIFO .logs/NAME beside the launcher, so its
 * last words outlive it. The FIFO .logs/NAME.events carries 64-bit numbers: 0 when the container
 * starts, and otherwise a count of dropped bytes.
 */

enum { FIFO_BYTES = 1 << 20, CAUGHT_UP_BYTES = 8 << 10 };
enum { START_WAIT_MS = 5000, FULL_WAIT_MS = 1000, CHECK_MS = 100 };

static _Noreturn void make_fifos(char **paths) {
  for (; *paths; paths++) {
    long result = system_call(SYS_MKNOD, (long)*paths, S_IFIFO | 0600, 0);
    if (result < 0 && result != -EEXIST) fail(EXIT_CANNOT_RUN, "cannot create ", *paths);
  }
  exit_with(0);
}

static const char *fifo_path(const char *launcher, const char *name, const char *suffix) {
  long length = length_of(launcher);
  while (length > 0 && launcher[length - 1] != '/') length--;
  scratch.used = 0;
  const char *path = append(&scratch, launcher, length);
  append_text(&scratch, ".logs/");
  append_text(&scratch, name);
  append_text(&scratch, suffix);
  terminate(&scratch);
  return path;
}

static void sleep_ms(long ms) { system_call(SYS_POLL, 0, 0, ms); }

static int bytes_in(long fifo) {
  int bytes = 0;
  system_call(SYS_IOCTL, fifo, FIONREAD, (long)&bytes);
  return bytes;
}

static int is_full(long fifo) {
  struct { int descriptor; short wanted, found; } query = {fifo, POLLOUT, 0};
  return system_call(SYS_POLL, (long)&query, 1, 0) == 0;
}

/* Returns the time that is left. */
static long wait_until_empty(long fifo, long ms) {
  for (; ms > 0 && bytes_in(fifo) > 0; ms -= 10) sleep_ms(10);
  return ms;
}

static int send_event(long events, long event) {
  return system_call(SYS_WRITE, events, (long)&event, sizeof event) > 0;
}

/*
 * Keeps a slow or dead sidecar from blocking the program. Once the FIFO has been full for a total
 * of FULL_WAIT_MS, this drops its older half whenever it is full, until the sidecar has caught up.
 */
static _Noreturn void watch(long program, long output, long events) {
  long patience = FULL_WAIT_MS, interval = CHECK_MS, dropped = 0;
  while (system_call(SYS_GETPPID, 0, 0, 0) == program) {
    sleep_ms(interval);
    if (!is_full(output)) {
      if (bytes_in(output) < CAUGHT_UP_BYTES) patience = FULL_WAIT_MS;
      if (interval < CHECK_MS) interval++;
    } else if (patience > 0) {
      patience -= interval;
    } else {
      long half = bytes_in(output) / 2;
      long size = half < FIFO_BYTES ? half : FIFO_BYTES;
      long result = system_call(SYS_READ, output, (long)scratch.bytes, size);
      if (result > 0) dropped += result;
      interval = 1;
    }
    if (dropped > 0 && send_event(events, dropped)) dropped = 0;
  }
  exit_with(0);
}

static void start_watchdog(char **arguments, long output, long events) {
  long program = system_call(SYS_GETPID, 0, 0, 0);
  /* The watchdog inherits this mask, and so survives signals to the program's process group. */
  long all = -1, before = 0;
  system_call4(SYS_RT_SIGPROCMASK, SIG_SETMASK, (long)&all, (long)&before, sizeof all);
  /* A child without an exit signal is invisible to wait(), so the program never waits for it. */
  long child = system_call(SYS_CLONE, 0, 0, 0);
  if (child < 0) fail(EXIT_CANNOT_RUN, "cannot start the watchdog of the log", "");
  if (child == 0) {
    for (long stream = 0; stream < 3; stream++) system_call(SYS_CLOSE, stream, 0, 0);
    /* Otherwise `pgrep -f` would take it for the program. */
    for (char **word = arguments + 1; *word; word++) {
      for (char *letter = *word; *letter != '\0'; letter++) *letter = '\0';
    }
    watch(program, output, events);
  }
  system_call4(SYS_RT_SIGPROCMASK, SIG_SETMASK, (long)&before, 0, sizeof all);
}

static void log_output(char **arguments, const char *name) {
  if (contains(name, "/")) fail(EXIT_CANNOT_RUN, "invalid container name ", name);
  long events = open_or_fail(fifo_path(arguments[0], name, ".events"), O_RDWR | O_NONBLOCK);
  const char *path = fifo_path(arguments[0], name, "");
  long output = open_or_fail(path, O_RDWR | O_NONBLOCK);
  system_call(SYS_FCNTL, output, F_SETPIPE_SZ, FIFO_BYTES); /* the default size also works */
  /* The sidecar has to see the event after the previous run's output, and before this run's. */
  long ms = wait_until_empty(output, START_WAIT_MS);
  send_event(events, 0);
  wait_until_empty(events, ms);
  /* The program counts as a reader too, so it never gets SIGPIPE. */
  redirect_output(path, O_RDWR);
  start_watchdog(arguments, output, events);
}

/* Returns only if the program cannot be executed. */
static void execute(char **command, char **environment) {
  if (contains(command[0], "/")) {
    system_call(SYS_EXECVE, (long)command[0], (long)command, (long)environment);
    return;
  }
  char **variable = find_variable(environment, "PATH");
  if (!variable) return;
  for (const char *directory = after(*variable, "PATH=");; directory++) {
    long length = length_until(directory, ':');
    scratch.used = 0;
    const char *path = append(&scratch, directory, length);
    if (length > 0) append_text(&scratch, "/"); /* an empty entry is the working directory */
    append_text(&scratch, command[0]);
    terminate(&scratch);
    system_call(SYS_EXECVE, (long)path, (long)command, (long)environment);
    directory += length;
    if (*directory == '\0') return;
  }
}

/* `stack` holds the number of arguments, the arguments, null, the environment, and null. */
__attribute__((used)) static _Noreturn void launch(long *stack) {
  char **arguments = (char **)(stack + 1);
  char **environment = arguments + stack[0] + 1;
  if (stack[0] < 3) fail(EXIT_CANNOT_RUN, "no program to run", "");
  char **word = arguments + 1;
  if (equals(*word, "--make-fifos")) make_fifos(word + 1);
  if (after(*word, "--log=")) log_output(arguments, after(*word++, "--log="));
  if (contains(arguments[0], "check-hosts") && !is_hosts_file_trusted()) {
    fail(EXIT_UNTRUSTED, "untrusted ", "/etc/hosts");
  }
  int fills_arguments = 0;
  for (; *word && !equals(*word, "--") && !equals(*word, "--from-image"); word++) {
    const char *path = after(*word, "--file=");
    const char *name = after(*word, "--variable=");
    if (path) {
      if (!is_file_trusted(path)) fail(EXIT_UNTRUSTED, "untrusted or unreadable ", path);
    } else if (name) {
      char **variable = find_variable(environment, name);
      if (!variable) fail(EXIT_UNTRUSTED, "no variable ", name);
      *variable = filled(*variable);
    } else if (equals(*word, "--arguments")) {
      fills_arguments = 1;
    } else {
      fail(EXIT_CANNOT_RUN, "unknown option ", *word);
    }
  }
  if (!word[0] || !word[1]) fail(EXIT_CANNOT_RUN, "no program to run", "");
  char **command = word + 1;
  const char *program = command[0]; /* still with its placeholders */
  for (word = command; fills_arguments && *word; word++) *word = filled(*word);
  if (contains(arguments[0], "discard-output")) redirect_output("/dev/null", O_WRONLY);
  execute(command, environment);
  fail(EXIT_CANNOT_RUN, "cannot execute ", program);
}

/* The entry point passes the initial stack pointer to launch(). */
__asm__(".text\n.globl _start\n_start: mov %rsp, %rdi\ncall launch");
