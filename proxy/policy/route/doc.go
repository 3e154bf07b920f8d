// Package route finds the rule that applies to a request, and the guards that it must pass. It is pure, and
// neither locks nor allocates for an ordinary request.
//
// # Order
//
// Of all rules that match, the most specific one applies, wherever it is in the
// configuration. Rules are compared by these criteria, in this order:
//
//  1. host: the exact name; then the wildcard with the most labels; then no
//     host
//  2. path: exact; then the longest prefix; then regexes, in the order of their
//     first use for that host; then no path
//  3. the number of further conditions, more first. All methods together count
//     as one, all sources together as one, a regex for the host as one, and each
//     header, cookie, query parameter, raw condition and text as one
//  4. the length of the source prefix that contains the client, longer first;
//     rules without sources last
//  5. the order in the configuration
//
// A rule with several hosts is compared separately for each host.
//
// # Falling through
//
// If the host and path of a rule match but its other conditions do not, the
// search continues: first with the other rules of the same host and path, then
// with the shorter prefixes, the regexes and the rules without a path of the
// same host. Only then does it start again with the next less specific host.
// The host is thus the most important criterion: a rule without a path for the
// exact name takes precedence over an exact path for a wildcard. In this
// example, the numbers on the left show the order:
//
//	4  {Hosts: *.example.com, Path: /v1, PathKind: exact}
//	2  {Hosts: api.example.com, Path: /v1}
//	1  {Hosts: api.example.com, Path: /v1, Headers: x-canary}
//	3  {Hosts: api.example.com, Path: /, Methods: GET}
//	5  {}
//
// Rule 2 applies to POST api.example.com/v1/x without x-canary. For POST
// api.example.com/v2, the method of rule 3 does not match, so no rule of
// api.example.com applies. No path of *.example.com matches either, so rule 5
// applies.
//
// Note that the prefix "/" matches every path before any regex is tried. To
// give a host with regexes a default, use a rule without a path. Compile
// reports this mistake.
//
// # Listed order
//
// A table of [CompileListed] has another order: of all rules that match, the first one in the
// configuration applies. The rest of this comment holds for it as well. A path that has no reading
// is refused once a rule with a path comes before all rules that match without one.
//
// # Paths
//
// Servers interpret some paths differently, and a client can exploit this. If
// the proxy took /public/..%2Fadmin literally, it would apply the rules for
// /public, but the server might answer with /admin. The proxy therefore matches
// a path in two readings. The server gets the path without its dot segments, and otherwise as it was sent.
//
//   - In the strict reading (RFC 3986 section 6.2.2), percent-encoded octets
//     are decoded, whatever the case of their digits, and then dot segments are
//     removed: %61 is a, and %2e%2e is "..". Only %2F and %25 stay encoded, in
//     upper case, so that data cannot turn into syntax. Empty segments are
//     kept.
//   - The lax reading is that of servers that normalise more. Before dot
//     segments are removed, %2F, %5C and the backslash become slashes, the part
//     of a segment after a semicolon is removed as a parameter (as in Java's
//     servlets), and several slashes become one.
//
// If both readings are equal, as for nearly all paths, the path is matched
// once. Otherwise, the same rule must apply to both readings, or the path is
// refused as [AmbiguousPath]. /a//b and /projects/x%2Fy are thus accepted if
// the rules do not distinguish their readings. A path has no reading, and is
// refused as [BadPath], if it has a malformed percent-encoding, %00, or an
// encoded slash or backslash within a parameter. A path that needs normalising
// and is longer than 8 KiB is refused as [LongPath].
//
// Such paths are refused only where a path matters. The search goes from the
// most specific host to less specific ones. Rules without a path are tried as
// usual until it reaches a host that has a rule with a path.
//
// The proxy cannot detect servers that decode twice, or interpret overlong UTF-8 as ASCII.
//
// The path of a rule may be written decoded or encoded: "/a b" and "/a%20b" are
// equal. Regexes are matched against the readings, which have a space and not
// %20. Only a [Raw] condition sees the path as it was sent.
//
// # Other normalizations
//
// The above is [Strict]. With another [Normalization], one reading finds the rule, as in other proxies.
// Where %2F is a slash, a path without a reading is refused whatever the rules are, and so is one that leads
// above the root.
//
// # Guards
//
// [Table.Decide] keeps a request from bypassing the [Guard] of a rule that does not take it. If that rule refuses,
// it takes the request. Otherwise the request must pass its checks too. That holds for:
//
//   - each guarded rule that also matches. Here, a guard ignores the letter case of the path and a final slash, and GET
//     includes HEAD. If a rule that lies entirely inside it takes the request, or would take it from the guarded rule, only
//     what that inner rule inherits remains: no refusal, no ban, and no check that it replaces or lifts. A rule with several
//     hosts counts as one rule for each. In the listed order, only inner rules get the guards of other rules. A refusal that
//     matches only while a pool is down applies to no other rule.
//   - each rule that would take the request by another value of a repeated header field, cookie or parameter, unless
//     the condition says which value counts; or by another spelling of the method, or of the name of a cookie or parameter.
//   - the rules that forward to the same pool, or refuse, and match a rewritten path: see [Table.Move].
//   - the rule of a script in the path, such as /admin.php in /admin.php/x.
//
// A rule that refuses or redirects gives access to nothing, so no other guard applies to it.
//
// A server may read the path with any combination of the steps of the lax reading, and may not resolve dots. If such
// a reading demands more, the path is refused as [AmbiguousPath]. So is one that leads out of a rule that moves
// paths. If a server that does not decode the path would be behind another guard, it gets the path decoded. If one
// that takes the a of //a/b for a host would, it gets /a/b.
//
// # Owners
//
// The rules of each Owner form a table of their own, and so do those without one, which are the platform's. A request
// meets the rules of at most one owner: the one with the most specific host for it. The platform's table alone decides
// if one of its rules matches that has the exact host, or a narrower wildcard than the owner's; or if none of the owner's does.
//
// Otherwise the owner's table decides, and the guard of every rule of the platform that matches applies too, also to a
// rewritten path. There are no exceptions to these, since the platform has written its exceptions for its own servers.
// Only a refusal of whole hosts has them: see entrance.
//
// # Cost
//
// An exact host is found by one hash look-up. If there is none, wildcards are
// found by one look-up for each label, from the right. A path takes one look-up
// for each of its segments, as long as there are rules for it. The cost thus
// does not depend on the number of hosts and paths. Rules of the same host and
// path, and the regexes whose literal beginning fits the path, are tried one after another.
// In a long list of these, a prefilter skips the rules whose literal texts the request lacks.
// It does not help with sources, or with a regex that has only alternatives.
// All this is also true of the listed
// order: the same look-ups find the rules that may match, and the first of these is taken.
package route
