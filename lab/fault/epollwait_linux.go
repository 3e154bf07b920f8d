//go:build !amd64

package fault

import "golang.org/x/sys/unix"

// epollWait replaces epoll_wait(2) on processors whose kernel has only epoll_pwait(2), such as arm64.
const epollWait = unix.SYS_EPOLL_PWAIT
