// This library lets User Mode Linux 6.1 run on processors with many registers, such as Intel's with AMX.
//
// That kernel has a buffer of a fixed size for the vector registers of its programs, and the host's kernel refuses a
// buffer that is smaller than the processor's XSAVE area. So the library pads the buffer. Only registers that no program
// of the lab uses lie beyond its end.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <string.h>
#include <sys/types.h>
#include <sys/uio.h>

// The number is PTRACE_SETREGSET. <sys/ptrace.h> is not included, since it declares ptrace with other parameters.
enum { set_registers = 0x4205 };

// The host's kernel reads only as much as it needs. The buffer is static, since the caller has a small stack and one thread.
static char padded[64 << 10];

static long (*next_ptrace)(int, pid_t, void *, void *);

__attribute__((constructor)) static void find_ptrace(void) { next_ptrace = dlsym(RTLD_NEXT, "ptrace"); }

long ptrace(int request, pid_t pid, void *address, void *data) {
	const struct iovec *given = data;
	if (request != set_registers || (long)address != NT_X86_XSTATE || given->iov_len > sizeof padded)
		return next_ptrace(request, pid, address, data);
	memcpy(padded, given->iov_base, given->iov_len);
	return next_ptrace(request, pid, address, &(struct iovec){padded, sizeof padded});
}
