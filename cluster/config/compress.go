package config

// Compress compresses responses with gzip, Brotli or zstd for clients that accept it (RFC 9110 12.5.3), including the
// bodies of `respond` and `error_pages`. A route's compress replaces the listener's. An attacker who can make a user's
// browser send requests can guess a secret in a page from its compressed length (BREACH): turn it off for pages that
// contain both a secret and text from the request.
type Compress struct {
	Enabled *bool `json:"enabled" default:"true"` // false on a route turns off the listener's compression for that route
	// Encodings are the content encodings, in order of preference if the client has none. br (Brotli) uses the most CPU
	// time. Default: zstd, gzip, br.
	Encodings []string `json:"encodings" words:"zstd gzip br" max:"3"`
	// Types are the media types (MIME types) to compress, where `*` is a wildcard. gRPC is never compressed. Default:
	// text/*, JSON, XML, JavaScript, WebAssembly and uncompressed fonts.
	Types   []string `json:"types" format:"media_type" max:"100"`
	MinSize int64    `json:"min_size" default:"1024" range:"1..1073741824" unit:"bytes"` // the smallest body that is compressed; a body of unknown length counts as large
}

// ResolveDefaults sets the encodings and the media types.
func (c *Compress) ResolveDefaults() {
	if len(c.Encodings) == 0 {
		c.Encodings = []string{"zstd", "gzip", "br"}
	}
	if len(c.Types) == 0 {
		c.Types = []string{
			"text/*", "application/json", "application/*+json", "application/xml", "application/*+xml", "image/svg+xml",
			"application/javascript", "application/x-javascript", "application/wasm", "application/x-ndjson", "font/ttf", "font/otf",
		}
	}
}
