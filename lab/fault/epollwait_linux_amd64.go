package fault

import "golang.org/x/sys/unix"

// epollWait is the number of epoll_wait(2).
const epollWait = unix.SYS_EPOLL_WAIT
