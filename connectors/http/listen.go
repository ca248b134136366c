package http

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"

	"github.com/weirstream/weir/stream"
)

// ListenKind is the name under which the implementation of Listen is linked.
const ListenKind = "http-listen"

// Listen declares a source of what others POST to a path, as webhooks do: each body is a row. A
// request is answered when its record is on the disk of the node that listens, in a log of its own
// (docs/connectors/http.md). One subtask listens, and only while the job runs. The codec is stream.JSON,
// stream.Text or stream.Raw. Options address and path.
//
// Addresses that other machines reach need Certificate, and Bearer or Signed. MaxBytes, 1 MiB here,
// and BadRecords are options too.
func Listen[T any](address, path string, body stream.Codec[T], options ...SourceOption) stream.Source[T] {
	d := &declaration{options: map[string]string{}}
	d.text("address", "the address to listen at", address)
	if d.options["path"] = path; !strings.HasPrefix(path, "/") {
		d.fault("http: the path is %q: it begins with /", path)
	}
	if f := body.Format(); f != "json" && f != "raw" {
		d.fault("http: what is posted has no codec: use stream.JSON[T](), stream.Text() or stream.Raw()")
	}
	for _, o := range options {
		o(d)
	}
	if err := CheckDoor(d.options); err != nil && address != "" {
		d.errs = append(d.errs, err)
	}
	return stream.Source[T]{Kind: ListenKind, Options: d.options, Codec: body, Err: errors.Join(d.errs...)}
}

var (
	methodList    = regexp.MustCompile(`^([A-Z]+(,[A-Z]+)*)?$`)
	successStatus = regexp.MustCompile(`^(20[0-4])?$`)
)

// CheckDoor refuses the options of a Listen that are invalid, or that would expose it without authentication and TLS.
func CheckDoor(options map[string]string) error {
	host, _, err := net.SplitHostPort(options["address"])
	ip := net.ParseIP(host)
	switch {
	case err != nil:
		return fmt.Errorf("http: the address is %q: want HOST:PORT, such as 127.0.0.1:8090", options["address"])
	case !methodList.MatchString(options["methods"]):
		return fmt.Errorf("http: methods is %q: want names in upper case, such as POST and PUT", options["methods"])
	case !successStatus.MatchString(options["status"]):
		return fmt.Errorf("http: status is %s: want 200 to 204", options["status"])
	case options["echo"] == "true" && cmp.Or(options["status"], "204") == "204":
		return errors.New("http: a response with status 204 has no body: set status to 200 for echo")
	case options["durable"] == "store" && options["nodes"] == "":
		return errors.New("http: only nodes with the label ingress put records into the store before they answer: say nodes: ingress, too")
	case (options["certificate"] == "") != (options["key"] == ""):
		return errors.New("http: TLS needs two files, the certificate and its key")
	case host == "localhost" || ip != nil && ip.IsLoopback():
		return nil
	case options["certificate"] == "" || options["bearer"] == "" && options["hmac"] == "":
		return fmt.Errorf("http: other machines reach %s: give it a certificate with its key, and a token or an HMAC key, or listen at 127.0.0.1", options["address"])
	}
	return nil
}

// Signed takes only requests whose body is signed with the key (HMAC with SHA-256, in hex or base64)
// in a header, such as X-Hub-Signature-256. The key should name a secret. Options hmac and
// hmac_header.
func Signed(key, header string) SourceOption {
	return func(d *declaration) {
		d.text("hmac", "the key", key)
		d.text("hmac_header", "the header of signatures", header)
	}
}

// Ingress lets all task managers listen that have the label ingress, also while the job does not
// run, until it is cancelled. What they take passes through the lake. Option nodes.
func Ingress() SourceOption { return func(d *declaration) { d.options["nodes"] = "ingress" } }

// InStore lets nodes with Ingress answer only when the lake's store has the record, which then
// outlives the node. Option durable.
func InStore() SourceOption { return func(d *declaration) { d.options["durable"] = "store" } }

// Certificate lets Listen speak TLS with the certificate and key of two PEM files on the node, which
// are read again for each connection. Options certificate and key.
func Certificate(certificate, key string) SourceOption {
	return func(d *declaration) {
		d.text("certificate", "the certificate's file", certificate)
		d.text("key", "the key's file", key)
	}
}

// Quota bounds the log of Listen, 1 GiB by default: when it is full, requests are answered with 503
// and the time after which to come again. Of To it bounds the batches that wait for their server. Option quota.
func Quota(bytes int64) SourceOption {
	return func(d *declaration) { d.options["quota"] = fmt.Sprint(bytes) }
}

// Methods sets the methods that Listen accepts; POST by default. Option methods.
func Methods(methods ...string) SourceOption {
	return func(d *declaration) { d.text("methods", "the list of methods", strings.Join(methods, ",")) }
}

// Subpaths makes Listen also accept the paths below its own that no other source has. Option subpaths.
func Subpaths() SourceOption { return func(d *declaration) { d.options["subpaths"] = "true" } }

// AllowEmpty makes Listen take a request without a body for an empty record. Option allow_empty.
func AllowEmpty() SourceOption { return func(d *declaration) { d.options["allow_empty"] = "true" } }

// Status sets the status with which Listen acknowledges a record; 204 by default. Option status.
func Status(code int) SourceOption {
	return func(d *declaration) { d.options["status"] = fmt.Sprint(code) }
}

// Echo makes Listen return each body in its response. It needs a Status other than 204. Option echo.
func Echo() SourceOption { return func(d *declaration) { d.options["echo"] = "true" } }
