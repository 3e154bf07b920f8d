package rest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/dashboard"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/security"
)

const (
	// sessionPath tells who the browser's user is (GET), logs in (POST) and out (DELETE).
	sessionPath = dashboard.Path + "session"
	// pageHeader must be in each change that a session makes. Pages of other sites cannot send it,
	// since a browser would ask this node for permission first, which never gives it.
	pageHeader = "Pharos-Dashboard"
	// userHeader has the ID of the user whom a page shows. All tabs share one cookie, so a login in one changes the user of all.
	userHeader = "Pharos-User"
	maxLogin   = 4 << 10 // bytes
)

// user says who uses the dashboard.
type user struct {
	ID    string     `json:"id"` // for userHeader
	Name  string     `json:"name"`
	Role  string     `json:"role"`            // view, operate or admin
	Owner string     `json:"owner,omitempty"` // of a token that acts only for one
	By    string     `json:"by"`              // token or certificate
	Ends  *time.Time `json:"ends,omitempty"`  // when the token or certificate expires
	Node  string     `json:"node"`            // The browser is connected to this node.
}

// browse answers requests that only browsers send, and says whether this was one.
func (h *Handler) browse(w http.ResponseWriter, r *http.Request) bool {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	switch {
	case r.URL.Path == sessionPath:
		h.session(w, r)
	case reads && (r.URL.Path+"/" == dashboard.Path || r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html")):
		http.Redirect(w, r, dashboard.Path, http.StatusFound)
	default:
		return reads && dashboard.Serve(w, r)
	}
	return true
}

func (h *Handler) session(w http.ResponseWriter, r *http.Request) {
	c := &call{Handler: h, route: &route{call: "Login"}, w: w, r: r}
	switch r.Method {
	case http.MethodGet:
		c.ctx = c.context()
		if err := h.Identify(c.ctx); err != nil {
			c.fail(err) // the page then asks for a token: that is nothing for the audit log
			return
		}
		c.answerUser(userID(r, h.sessionToken(r)))
	case http.MethodPost:
		c.login()
	case http.MethodDelete:
		if cookie, err := r.Cookie(cookieName(r)); err == nil {
			h.sessions.end(cookie.Value)
		}
		setCookie(w, r, "", -1)
		w.WriteHeader(http.StatusNoContent)
	default:
		w.Header()["Allow"] = []string{http.MethodGet, http.MethodPost, http.MethodDelete}
		writeProblem(w, http.StatusMethodNotAllowed, status.Newf(codes.Unimplemented, "%s does not support the method %s", r.URL.Path, r.Method))
	}
}

// login exchanges a token for a session.
func (c *call) login() {
	from, _ := netip.ParseAddrPort(c.r.RemoteAddr)
	if !c.failures.allow(from.Addr(), time.Now()) {
		c.fail(status.Errorf(codes.ResourceExhausted, "too many logins from %s have failed: wait a minute", from.Addr()))
		return
	}
	var request struct {
		Token string `json:"token"`
	}
	_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(headTime))
	body, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, maxLogin))
	if err == nil {
		err = json.Unmarshal(body, &request)
	}
	if err != nil {
		c.fail(invalid(`the body must be {"token": "TOKEN"}`))
		return
	}
	token := strings.TrimSpace(request.Token)
	c.ctx = c.contextWith([]string{"Bearer " + token})
	if err := c.Identify(c.ctx); err != nil {
		c.failures.add(from.Addr())
		c.refuse(err)
		return
	}
	setCookie(c.w, c.r, c.sessions.begin(token, time.Now()), int(sessionLife.Seconds()))
	c.answerUser(userID(c.r, token))
}

// cookieName has a prefix by which browsers take the cookie only from this host, and only over TLS. Browsers share cookies
// among the ports of a host, so the name has the port: several nodes may be forwarded to localhost.
func cookieName(r *http.Request) string { return "__Host-pharos-" + (&url.URL{Host: r.Host}).Port() }

func setCookie(w http.ResponseWriter, r *http.Request, secret string, seconds int) {
	http.SetCookie(w, &http.Cookie{Name: cookieName(r), Value: secret, Path: "/", MaxAge: seconds, Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode})
}

// answerUser tells the browser who its user is. It takes the same way as a call for the status, so that a
// revoked certificate is refused, and the audit log notes the login.
func (c *call) answerUser(id string) {
	info := &grpc.UnaryServerInfo{Server: c.Control, FullMethod: pharosv1.Control_Status_FullMethodName}
	found, err := c.Intercept(c.ctx, &pharosv1.StatusRequest{}, info, func(ctx context.Context, _ any) (any, error) {
		from, err := security.CallerOf(ctx)
		return from, err
	})
	if err != nil {
		c.fail(err)
		return
	}
	from := found.(security.Caller)
	u := user{ID: id, Name: from.Name, Role: cmp.Or(from.Role.String(), security.Admin.String()), Owner: from.Owner, By: "certificate", Node: c.Node}
	if from.Token {
		u.By = "token"
	}
	if !from.Until.IsZero() {
		u.Ends = &from.Until
	}
	body, _ := json.Marshal(u) // texts and a time
	c.reply(jsonType, append(body, '\n'))
}

// userID identifies the token of a session, or else the request's certificate, without revealing it.
func userID(r *http.Request, token string) string {
	credential := []byte("dashboard " + token)
	if token == "" && r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		credential = r.TLS.PeerCertificates[0].Raw
	}
	sum := sha256.Sum256(credential)
	return hex.EncodeToString(sum[:8])
}

// otherUser is for a request of a page that shows another user than the one who would make it.
var otherUser = kind{http.StatusConflict, "other_user", "reload the page"}

// checkUser refuses such a request.
func (c *call) checkUser() bool {
	shown := c.r.Header.Get(userHeader)
	same := shown == "" || shown == userID(c.r, c.sessionToken(c.r))
	if !same {
		otherUser.write(c.w, status.New(codes.FailedPrecondition, "another user has logged in with this browser, so nothing was done"))
	}
	return same
}

// explainToPage words the lack of credentials for a page whose user was logged in.
func (c *call) explainToPage(err error) error {
	if status.Code(err) != codes.Unauthenticated || c.r.Header.Get(userHeader) == "" || c.sessionToken(c.r) != "" {
		return err
	}
	return status.Error(codes.Unauthenticated, "the session has expired, the node has restarted, or you have logged out in another tab")
}

// foreign is for a request that a page of another site has caused.
var foreign = kind{http.StatusForbidden, "foreign_site", "open the dashboard of this node itself, at " + dashboard.Path}

// checkOrigin refuses a change that a page of another site has caused. Browsers add the user's
// certificate to such requests, too.
func (h *Handler) checkOrigin(w http.ResponseWriter, r *http.Request) bool {
	err := h.origins.Check(r)
	if err == nil && r.Method != http.MethodGet && r.Method != http.MethodHead && h.sessionToken(r) != "" && r.Header.Get(pageHeader) == "" {
		err = status.Errorf(codes.PermissionDenied, "the header %s is missing", pageHeader)
	}
	if err != nil {
		foreign.write(w, status.Newf(codes.PermissionDenied, "the request does not come from the dashboard of this node: %s", status.Convert(err).Message()))
	}
	return err == nil
}

// atPublicName says whether a browser has opened this node by a host name that others may own. Its owner can have
// the name lead to this node after the browser has loaded a page of theirs, which may then send requests as if it
// were the dashboard (DNS rebinding). The user's certificate does not count there. A cookie is not sent there, since it
// belongs to the name by which the user has logged in.
func atPublicName(r *http.Request) bool {
	if r.Header.Get("Sec-Fetch-Site") == "" && r.Header.Get("Origin") == "" {
		return false // it is no browser
	}
	name := (&url.URL{Host: r.Host}).Hostname()
	_, err := netip.ParseAddr(name)
	return err != nil && strings.Contains(name, ".")
}

// sessionToken returns the token that a browser's cookie stands for. It is empty if there is none, or if the
// request has credentials of its own.
func (h *Handler) sessionToken(r *http.Request) string {
	cookie, err := r.Cookie(cookieName(r))
	if err != nil || len(r.Header.Values("Authorization")) > 0 {
		return ""
	}
	return h.sessions.token(cookie.Value, time.Now())
}
