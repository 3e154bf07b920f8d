package rest

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/printable"
)

const (
	jsonType = "application/json"
	yamlType = "application/yaml"
)

// plain sends the answer of the call as it is.
func (c *call) plain() {
	answer, err := c.invoke(func(request proto.Message) error {
		if err := c.request(request); err != nil {
			return err
		}
		if m := request.ProtoReflect(); c.Requires != "" && !m.Has(m.Descriptor().Fields().ByName(protoreflect.Name(c.Requires))) {
			return invalid("%s is missing", c.Requires)
		}
		return nil
	})
	if err != nil {
		c.fail(err)
		return
	}
	c.reply(jsonType, encode(answer))
}

// getConfig sends the configuration as a document, with its version as ETag (RFC 9110, section
// 8.8.3).
func getConfig(c *call) {
	asYAML := slices.ContainsFunc(c.r.Header.Values("Accept"), func(accept string) bool { return strings.Contains(accept, "yaml") })
	var asked *pharosv1.GetRequest
	answer, err := c.invoke(func(request proto.Message) error {
		asked = request.(*pharosv1.GetRequest)
		asked.Document = asYAML
		return c.request(request)
	})
	if err != nil {
		c.fail(err)
		return
	}
	config := answer.(*pharosv1.GetResponse)
	tag := tagOf(config.GetVersion())
	c.w.Header().Set("ETag", tag)
	c.w.Header().Set("Vary", "Accept")
	switch {
	case c.r.Header.Get("If-None-Match") == tag:
		c.w.WriteHeader(http.StatusNotModified)
	case asYAML:
		c.reply(yamlType, config.GetDocument())
	case asked.GetAllOwners() || asked.GetKind() != "": // Such a view is no document that could be sent back.
		c.reply(jsonType, append(printable.Escape(config.GetConfigJson()), '\n'))
	default:
		c.replyWithBase(config)
	}
}

// replyWithBase sends a document in JSON with its version, which YAML has in a comment.
func (c *call) replyWithBase(config *pharosv1.GetResponse) {
	later, err := c.invoke(func(request proto.Message) error {
		proto.Merge(request, &pharosv1.GetRequest{Document: true, Owner: config.GetOwner()})
		return nil
	})
	if err != nil {
		c.w.Header().Del("ETag")
		c.fail(err)
		return
	}
	document := configdoc.WithBase(config.GetConfigJson(), config.GetVersion(), later.(*pharosv1.GetResponse).GetDocument())
	c.reply(jsonType, append(printable.Escape(document), '\n'))
}

// putConfig replaces the configuration by the document in the body.
func putConfig(c *call) {
	answer, ok := c.putDocument(func(to proto.Message, base *uint64, document []byte) {
		request := to.(*pharosv1.ApplyRequest)
		request.Base, request.Document = cmp.Or(base, request.Base), document
	})
	if ok {
		c.w.Header().Set("ETag", tagOf(answer.(*pharosv1.ApplyResponse).GetVersion()))
		c.reply(jsonType, encode(answer))
	}
}

// putTrial begins a trial of the document in the body.
func putTrial(c *call) {
	answer, ok := c.putDocument(func(to proto.Message, base *uint64, document []byte) {
		request := to.(*pharosv1.BeginTrialRequest)
		request.Base, request.Document = cmp.Or(base, request.Base), document
	})
	if ok {
		c.reply(jsonType, encode(answer))
	}
}

// putDocument makes a call with the document in the body. With If-Match, the call changes something only if the present
// version is the one that the header names. fill puts both into the request. If the call fails,
// putDocument answers and returns false.
func (c *call) putDocument(fill func(request proto.Message, base *uint64, document []byte)) (proto.Message, bool) {
	base, err := versionOf(c.r.Header["If-Match"])
	if err != nil {
		c.fail(err)
		return nil, false
	}
	answer, err := c.invoke(func(to proto.Message) error {
		if err := c.request(to); err != nil {
			return err
		}
		document, err := c.body()
		fill(to, base, document)
		return err
	})
	switch {
	case err == nil:
	case base != nil && status.Code(err) == codes.FailedPrecondition && c.changedSince(*base):
		c.failAs(outdated, status.Convert(err))
	default:
		c.fail(err)
	}
	return answer, err == nil
}

// changedSince says whether the configuration has another version now.
func (c *call) changedSince(version uint64) bool {
	get := *c
	get.route = &route{call: "Get"}
	answer, err := get.invoke(func(proto.Message) error { return nil })
	return err == nil && answer.(*pharosv1.GetResponse).GetVersion() != version
}

func tagOf(version uint64) string { return `"` + strconv.FormatUint(version, 10) + `"` }

// versionOf reads the version in an If-Match header. It is nil if any version will do.
func versionOf(values []string) (*uint64, error) {
	header := strings.Join(values, ", ")
	if values == nil || header == "*" {
		return nil, nil
	}
	version, err := strconv.ParseUint(strings.Trim(header, `"`), 10, 64)
	if err != nil {
		return nil, invalid("If-Match is %s: it must be the ETag of a configuration, such as \"7\"", cmp.Or(header, "empty"))
	}
	return &version, nil
}
