// Package formation creates one cluster from machines that all run the same command, in any order.
//
// Each peer listens on its control port, and asks the others how they are. They prove to each other that they have
// the shared secret (channel.go). The peer with the lowest address is the founder. It acts only if it hears from every
// peer that it is blank and has the same settings. A majority would not be enough: two machines that were reinstalled
// would found a second cluster beside the third.
//
// The founder coordinates a two-phase commit:
//
//  1. It creates a CA and the first state, and each peer stages a whole data directory with them. All are voters
//     in that state, so the cluster never depends on the founder's disk. A later attempt replaces the stages.
//  2. When all have a stage, the founder moves its own into place, and tells the others to do so. A peer that
//     misses this does so when it sees a running member of the staged cluster.
//
// So the cluster exists only after the last use of the secret, which no member keeps or accepts.
//
// A process may be killed at any point. The directory "forming" has the stage, and the settings that "pharos init" was
// given, with which the next process continues. A node removes it before it starts.
//
// The last command on a machine counts, even if it conflicts with the peers: they may be the ones with the mistake. A node
// whose cluster was itself a mistake becomes blank again by replace.go.
package formation
