/**
 * The launchers: static x86-64 Linux executables that prepare a container and then replace
 * themselves with the application. They need nothing from the image.
 *
 *     launcher MARKER PROGRAM [ARGUMENT...]
 *
 * MARKER is ignored. PROGRAM is looked up in PATH unless it contains a slash. The machine code is
 * listed here so that the build needs no assembler; a test assembles the instructions beside it and
 * compares the bytes. Each line has the code in hexadecimal, `|`, and its source for GNU as.
 */
import type { OutputFile } from './files.ts';

/**
 * Exits with code 78 unless /etc/hosts starts with the kubelet's lines for `localhost` and does not
 * name it again. A resolver that cannot read the file would ask the host, so the mode counts too.
 */
const CHECK_HOSTS = String.raw`
488d3d13010000       |         lea rdi, [rip + path]
be00000800           |         mov esi, 0x80000             # O_RDONLY, O_CLOEXEC
b802000000           |         mov eax, 2                   # open
0f05                 |         syscall
89c7                 |         mov edi, eax                 # if open failed, fstat fails too
4881ec08000100       |         sub rsp, 0x10008             # 64 KiB, and room to load past them
4889e6               |         mov rsi, rsp
b805000000           |         mov eax, 5                   # fstat
0f05                 |         syscall
85c0                 |         test eax, eax
785e                 |         js deny
8b442418             |         mov eax, [rsp + 24]          # st_mode
2524f10000           |         and eax, 0170444
3d24810000           |         cmp eax, 0100444             # a file that every user can read
754e                 |         jne deny
488b5c2430           |         mov rbx, [rsp + 48]          # st_size
ba00000100           |         mov edx, 0x10000
31c0                 |         xor eax, eax                 # read
0f05                 |         syscall
4839d8               |         cmp rax, rbx
753b                 |         jne deny
488d3d68000000       |         lea rdi, [rip + head]
b95e000000           |         mov ecx, offset path - head
4839cb               |         cmp rbx, rcx
722a                 |         jb deny
f3a6                 |         repe cmpsb
7526                 |         jne deny
4801e3               |         add rbx, rsp                 # rbx: the end of the text
4839de               | scan:   cmp rsi, rbx
0f83d3000000         |         jae accept
488b06               |         mov rax, [rsi]
48ffc6               |         inc rsi
84c0                 |         test al, al
7810                 |         js deny                      # not ASCII
480b052d000000       |         or rax, [rip + lower]
483b052e000000       |         cmp rax, [rip + taboo]
75dd                 |         jne scan
bf02000000           | deny:   mov edi, 2
488d3591000000       |         lea rsi, [rip + reason]
ba1c000000           |         mov edx, offset accept - reason
b801000000           |         mov eax, 1                   # write
0f05                 |         syscall
bf4e000000           |         mov edi, 78
b8e7000000           |         mov eax, 231                 # exit_group
0f05                 |         syscall
2020202020202020     | lower:  .fill 8, 1, 0x20
6c6f63616c686f73     | taboo:  .ascii "localhos"
23204b756265726e     | head:   .ascii "# Kubern"
657465732d6d616e     |         .ascii "etes-man"
6167656420686f73     |         .ascii "aged hos"
74732066696c652e0a   |         .ascii "ts file.\n"
3132372e302e302e3109 |         .ascii "127.0.0.1\t"
6c6f63616c686f73740a |         .ascii "localhost\n"
3a3a3109             |         .ascii "::1\t"
6c6f63616c686f737420 |         .ascii "localhost "
6970362d             |         .ascii "ip6-"
6c6f63616c686f737420 |         .ascii "localhost "
6970362d             |         .ascii "ip6-"
6c6f6f706261636b0a   |         .ascii "loopback\n"
2f6574632f           | path:   .ascii "/etc/"
686f73747300         |         .asciz "hosts"
776974616e3a20       | reason: .ascii "witan: "
756e7472757374656420 |         .ascii "untrusted "
2f6574632f686f737473 |         .ascii "/etc/hosts"
0a                   |         .ascii "\n"
4881c408000100       | accept: add rsp, 0x10008
`;

/** Redirects standard output and standard error to /dev/null, or exits with code 127. */
const DISCARD_OUTPUT = `
488d3d30000000       |         lea rdi, [rip + null]
be01000800           |         mov esi, 0x80001             # O_WRONLY, O_CLOEXEC
b802000000           |         mov eax, 2                   # open
0f05                 |         syscall
89c7                 |         mov edi, eax                 # if open failed, dup2 fails too
be02000000           |         mov esi, 2
b821000000           | dup:    mov eax, 33                  # dup2, to descriptor 2 and then 1
0f05                 |         syscall
85c0                 |         test eax, eax
7806                 |         js abort
ffce                 |         dec esi
75f1                 |         jnz dup
eb16                 |         jmp done
bf7f000000           | abort:  mov edi, 127
b8e7000000           |         mov eax, 231                 # exit_group
0f05                 |         syscall
2f6465762f6e756c6c00 | null:   .asciz "/dev/null"
90                   | done:   nop
`;

/** Executes the program, or exits with code 127. */
const EXECUTE = `
488b0424             |         mov rax, [rsp]               # argc
4883f803             |         cmp rax, 3
7225                 |         jb fail
488d5c2418           |         lea rbx, [rsp + 24]          # rbx: argv of the program
488d54c410           |         lea rdx, [rsp + 8*rax + 16]  # rdx: envp
488b33               |         mov rsi, [rbx]
ac                   | slash:  lodsb
3c2f                 |         cmp al, '/'
741f                 |         je direct
84c0                 |         test al, al
75f7                 |         jnz slash
4889d1               |         mov rcx, rdx
4c8b01               | find:   mov r8, [rcx]                # next environment variable
4883c108             |         add rcx, 8
4d85c0               |         test r8, r8
751b                 |         jnz check
bf7f000000           | fail:   mov edi, 127
b8e7000000           |         mov eax, 231                 # exit_group
0f05                 |         syscall
488b3b               | direct: mov rdi, [rbx]
4889de               |         mov rsi, rbx
b83b000000           |         mov eax, 59                  # execve
0f05                 |         syscall
ebe5                 |         jmp fail
41813850415448       | check:  cmp dword ptr [r8], 0x48544150  # "PATH"
75d0                 |         jne find
418078043d           |         cmp byte ptr [r8 + 4], '='
75c9                 |         jne find
4983c005             |         add r8, 5                    # r8: remaining directories
4881ec00000400       |         sub rsp, 0x40000             # PATH and PROGRAM: at most 128 KiB each
4889e7               | next:   mov rdi, rsp
4c89c6               |         mov rsi, r8
ac                   | dir:    lodsb                        # copy one directory
3c3a                 |         cmp al, ':'
7407                 |         je join
84c0                 |         test al, al
7403                 |         jz join
aa                   |         stosb
ebf4                 |         jmp dir
4989f0               | join:   mov r8, rsi
488b33               |         mov rsi, [rbx]
4839e7               |         cmp rdi, rsp                 # empty entry: the working directory
7403                 |         je name
b02f                 |         mov al, '/'
aa                   |         stosb
ac                   | name:   lodsb                        # append PROGRAM
aa                   |         stosb
84c0                 |         test al, al
75fa                 |         jnz name
4889e7               |         mov rdi, rsp
4889de               |         mov rsi, rbx
b83b000000           |         mov eax, 59                  # execve
0f05                 |         syscall
418078ff00           |         cmp byte ptr [r8 - 1], 0     # was that the last directory?
75c6                 |         jne next
eb8e                 |         jmp fail
`;

/** The listing of each launcher, by file name. Each step runs on into the next. */
export const LAUNCHER_LISTINGS: ReadonlyMap<string, string> = new Map([
  ['.discard-output', DISCARD_OUTPUT + EXECUTE],
  ['.check-hosts', CHECK_HOSTS + EXECUTE],
  ['.check-hosts-discard-output', CHECK_HOSTS + DISCARD_OUTPUT + EXECUTE],
]);

const LOAD_ADDRESS = 0x40_0000n;
const ELF_HEADER_BYTES = 64;
const PROGRAM_HEADER_BYTES = 56;
const HEADER_BYTES = ELF_HEADER_BYTES + 2 * PROGRAM_HEADER_BYTES;

/** The launchers as files of the output directory. */
export function launcherFiles(): readonly OutputFile[] {
  return [...LAUNCHER_LISTINGS].map(([name, listing]) => {
    const code = Buffer.from(listing.replaceAll(/\|.*|\s/g, ''), 'hex');
    return { name, content: Buffer.concat([elfHeaders(code.length), code]), mode: 0o555 };
  });
}

/** Headers of an executable with one read-only segment and a non-executable stack; see elf(5). */
function elfHeaders(codeBytes: number): Buffer {
  const headers = Buffer.alloc(HEADER_BYTES);
  headers.write('\x7fELF\x02\x01\x01', 'latin1'); // 64 bits, little-endian, version 1
  headers.writeUInt16LE(2, 16); // e_type: ET_EXEC
  headers.writeUInt16LE(62, 18); // e_machine: EM_X86_64
  headers.writeUInt32LE(1, 20); // e_version
  headers.writeBigUInt64LE(LOAD_ADDRESS + BigInt(HEADER_BYTES), 24); // e_entry
  headers.writeUInt32LE(ELF_HEADER_BYTES, 32); // e_phoff
  headers.writeUInt16LE(ELF_HEADER_BYTES, 52); // e_ehsize
  headers.writeUInt16LE(PROGRAM_HEADER_BYTES, 54); // e_phentsize
  headers.writeUInt16LE(2, 56); // e_phnum
  const load = headers.subarray(ELF_HEADER_BYTES);
  load.writeUInt32LE(1, 0); // p_type: PT_LOAD
  load.writeUInt32LE(5, 4); // p_flags: read, execute
  load.writeBigUInt64LE(LOAD_ADDRESS, 16); // p_vaddr
  load.writeUInt32LE(HEADER_BYTES + codeBytes, 32); // p_filesz
  load.writeUInt32LE(HEADER_BYTES + codeBytes, 40); // p_memsz
  load.writeUInt32LE(0x1000, 48); // p_align
  const stack = load.subarray(PROGRAM_HEADER_BYTES);
  stack.writeUInt32LE(0x6474_e551, 0); // p_type: PT_GNU_STACK
  stack.writeUInt32LE(6, 4); // p_flags: read, write
  return headers;
}
