// Package shed decides which requests a saturated pool admits, queues and refuses. It
// is pure and uses no clock: callers pass the time as a time.Duration. All callers on a
// node must use the same monotonic clock, and for [Gradient], the clocks of all nodes
// must agree. Event loops must therefore not count time from their own start.
//
// # A listener's part
//
// Each listener has a [ClientLimiter]. Call Acquire when a connection is accepted,
// close the connection at once if it is refused, and otherwise call Release when it
// ends. Call Allow for each request when its head has been read, before any other work.
// If Allow refuses the request, answer with the limit's status and the [RetryAfter] of
// the returned time.
//
// # A pool's part
//
// Each pool has a [Gate], a [RetryBudget] and, if its limit is adaptive, a [Gradient].
// The gate's limit is
//
//	Least(config.MaxInFlight, gradient.Limit(), capacity)
//
// where capacity is the sum of the limits of the usable servers, plus the requests that
// are still in flight on the others. Package pool counts the requests of each server.
//
// Call SetLimit again whenever a part of it changes: a window of the gradient was
// closed, a server was added or removed, its health or its limit changed, or a request
// on an unusable server has ended. Then wake the waiters that SetLimit returns. Pass
// the other limits to the gradient with Beside, and call its method Watch when it is
// due. To keep what the gradient has learned for the next process, use Learned and
// Recall.
//
// # The life of a request
//
//  1. Call RetryBudget.Request once.
//  2. Call Gate.Admit with the session's [Waiter]. If the request is refused, answer
//     with 503 and Gate.RetryAfter. If it is queued, start a timer with the queue's
//     timeout and wait.
//  3. When the session is woken, call Waiter.Claim on its own loop. If it returns
//     false, ignore the wake-up. When the timer fires or the client disconnects, call
//     Gate.Cancel. If this returns Admitted, the request has got a slot after all,
//     which must be used or released.
//  4. Take a slot of the server that the balancer chooses, or of the next
//     one if this one is full. If all are full, call Gate.Release and answer with 503
//     for the reason [ServersFull].
//  5. When the head of the response has arrived, call Gradient.Sample. If the request
//     ends before that, because of a timeout or because the client has disconnected,
//     call Gradient.GivenUp. Call neither if the connection was refused or broke, or if
//     the server answered with an error.
//  6. If an attempt fails and may be repeated, return the server's slot and call RetryBudget.Retry.
//     If the budget allows it, continue at 4 with the next server. Keep the gate's
//     slot, since a retry must not be queued or admitted again.
//  7. At the end of the request, in all cases, return the server's slot first and then call
//     Gate.Release, so that the next admitted request finds the server free. Wake the
//     waiter that Gate.Release returns.
//
// An L4 connection takes the same steps from its accept to its end, except 5.
package shed
