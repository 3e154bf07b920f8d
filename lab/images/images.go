// Package images has what the containers of a lab need besides Pharos. The scripts in this
// directory build their images.
package images

import _ "embed"

// FRR is the official image of FRR. It also has the shell and the ip command that the other
// machines of a lab need.
const FRR = "quay.io/frrouting/frr:10.7.1"

// RouterStart is the script that starts the daemons in any image of FRR.
//
//go:embed frr-start
var RouterStart []byte
