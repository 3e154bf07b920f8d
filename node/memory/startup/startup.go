// Package startup keeps Go from collecting garbage while it initializes the other packages of the program.
//
// The libraries allocate nearly 4 MB before main begins, which is the size at which Go first collects. That took a tenth
// of the CPU time of a short command. Go initializes a package soon after its imports, so this one imports very little.
package startup

import (
	"os"
	"runtime/debug"
)

// The first collection comes at 8 MB with this percentage. It holds until main calls memory.Spare.
const percent = 200

func init() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}
