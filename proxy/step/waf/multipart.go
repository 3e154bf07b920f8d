package waf

import (
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"strconv"
	"strings"

	"github.com/corazawaf/coraza/v3/collection"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
)

// form reads bodies of multipart/form-data (RFC 7578). Coraza's own processor writes each file to the disk,
// so a full disk would stop the node from serving.
type form struct{}

var errNotMultipart = errors.New("the body is not multipart")

// ProcessRequest implements [plugintypes.BodyProcessor].
func (form) ProcessRequest(body io.Reader, v plugintypes.TransactionVariables, o plugintypes.BodyProcessorOptions) error {
	strict := func() { set(v.MultipartStrictError(), "1") }
	kind, parameters, err := mime.ParseMediaType(o.Mime)
	if err == nil && (!strings.HasPrefix(kind, "multipart/") || parameters["boundary"] == "") {
		err = errNotMultipart
	}
	if err != nil {
		strict()
		return err
	}
	cut := v.InboundDataError().Get() == "1" // the proxy has kept only the beginning of the body
	all := 0
	for r := multipart.NewReader(body, parameters["boundary"]); ; {
		part, err := r.NextRawPart()
		if err == io.EOF || cut && errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			strict()
			return err
		}
		size, err := readPart(part, v, strict)
		all += size
		set(v.FilesCombinedSize(), strconv.Itoa(all))
		switch {
		case err == nil:
		case cut && errors.Is(err, io.ErrUnexpectedEOF):
			return nil
		default:
			strict()
			return err
		}
	}
}

// readPart gives the rules one field or file of a form, and returns its length.
func readPart(part *multipart.Part, v plugintypes.TransactionVariables, strict func()) (size int, err error) {
	disposition, parameters, malformed := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
	// Servers read such a header in different ways, so the rules could see a different name than the server does.
	if malformed != nil || disposition != "form-data" || strings.Contains(part.Header.Get("Content-Disposition"), "*=") {
		strict()
	}
	name := parameters["name"]
	for key, values := range part.Header {
		for _, value := range values {
			v.MultipartPartHeaders().Add(name, key+": "+value)
		}
		if len(values) > 1 {
			strict()
			set(v.MultipartDuplicatePartHeader(), "1")
		}
	}
	v.MultipartName().Add(name, name)
	file, isFile := parameters["filename"]
	if isFile {
		n, err := io.Copy(io.Discard, part)
		v.MultipartFilename().Add(name, file)
		v.Files().Add("", file)
		v.FilesNames().Add("", name)
		v.FilesSizes().SetIndex(file, 0, fmt.Sprint(n))
		return int(n), err
	}
	text, err := io.ReadAll(part)
	v.ArgsPost().Add(name, string(text))
	return len(text), err
}

// ProcessResponse implements [plugintypes.BodyProcessor].
func (form) ProcessResponse(io.Reader, plugintypes.TransactionVariables, plugintypes.BodyProcessorOptions) error {
	return nil
}

// set sets a variable of the rules.
func set(variable collection.Single, value string) {
	if to, ok := variable.(interface{ Set(string) }); ok {
		to.Set(value)
	}
}
