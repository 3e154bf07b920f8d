package splice

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAProcessHasOnlyAFewLargePipes(t *testing.T) {
	for range 2 { // the second time, after the first pipes were closed
		var loops [2]Pipes
		var taken []*pipe
		sizes := map[int]int{}
		for i := range maxLarge + 4 {
			one := loops[i%2].take()
			size, err := unix.FcntlInt(uintptr(one.w), unix.F_GETPIPE_SZ, 0)
			if err != nil {
				t.Fatal(err)
			}
			sizes[size]++
			taken = append(taken, one)
		}
		for i, one := range taken {
			loops[i%2].give(one)
		}
		loops[0].Close()
		loops[1].Close()
		if sizes[largeSize] != maxLarge || sizes[usualSize] != 4 {
			t.Errorf("the numbers of pipes by size are %v, want %d large ones and 4 usual ones", sizes, maxLarge)
		}
	}
}

func TestManyLoopsOfAUserWithoutPrivilegesGetNoTinyPipes(t *testing.T) {
	runtime.LockOSThread() // The thread ends with the test, and only this thread changes its user.
	const user = 65519
	_, _, _ = unix.RawSyscall(unix.SYS_SETRESUID, user, user, user) // This fails if the user has no privileges anyway.
	loops := make([]Pipes, 6)                                       // Their pipes would take over 100 MiB.
	for i := range loops {
		p := &loops[i]
		defer p.Close()
		for one := p.take(); one != nil; one = p.take() {
			defer p.give(one)
			if size, err := unix.FcntlInt(uintptr(one.w), unix.F_GETPIPE_SZ, 0); size < leastSize {
				t.Fatalf("loop %d got a pipe of %d bytes (%v)", i, size, err)
			}
		}
	}
	if full, _ := loops[0].Count(); full != maxFull {
		t.Errorf("the first loop got %d pipes", full)
	}
}

func TestAStreamKnowsThatItHasLostData(t *testing.T) {
	const source, receiver = -1, -2
	for _, errno := range []unix.Errno{0, unix.EAGAIN, unix.EPIPE} {
		pipes := Pipes{Call: func(_, to, _ int) (int, unix.Errno) {
			if to == receiver && errno != 0 {
				return 0, errno
			}
			return 10, 0
		}}
		var s Stream
		s.Move(&pipes, source, receiver, true)
		if want := errno == unix.EPIPE; s.Lost() != want {
			t.Errorf("after sending with the result %d, Lost is not %v", errno, want)
		}
		s.Drop(&pipes)
		if want := errno != 0; s.Lost() != want {
			t.Errorf("after sending with the result %d and Drop, Lost is not %v", errno, want)
		}
		pipes.Close()
	}
}
