// Package formation creates one cluster from machines that all run the same command, in any order.
//
// Each peer listens on its control port, and asks the others how they are. They prove to each other that they have
// the shared secret (channel.go). The peer with the lowest address is the founder. It creates the CA only if it hears
// from every peer that it is blank and has the same settings. A majority would not be enough: two machines that were
// reinstalled would found a second cluster beside the third. The founder then sends each peer its certificate, and
// creates the Raft log when all have one. So the cluster exists only after the last use of the secret, which no member
// keeps or accepts.
//
// A process may be killed at any point. These files in the directory "forming" let the next one continue:
//
//   - request.json has the settings that "pharos init" was given.
//   - founder/ has the new identity of the founder, and which peers have their certificates.
//
// A node becomes a member by one rename, that of its identity. It removes "forming" before it starts.
package formation
