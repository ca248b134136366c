package http

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/stream"
)

// To declares a sink that POSTs rows to an address, in batches of JSON arrays, when the checkpoint that
// holds them is complete. Each batch has a header Idempotency-Key, which stays the same however often
// the batch is sent: a server that keeps to it gets each row exactly once, another at least once. Until
// then batches lie in the lake, below _outbox. Option url.
//
// While the server takes no batch, the job goes on until Quota lies there, 1 GiB by default, and then waits.
//
// Bearer, Basic, OAuth2, Header, Timeout and BadRecords are options too. A server that refuses a batch stops the
// job with its answer.
func To(url string, options ...SourceOption) stream.Sink {
	d := &declaration{options: map[string]string{}}
	if d.text("url", "the address", url); url != "" && !strings.HasPrefix(url, "http://") && !strings.HasPrefix(url, "https://") {
		d.fault("http: the address is %q: want one such as https://shop.example.com/orders", url)
	}
	for _, o := range options {
		o(d)
	}
	return stream.Sink{Kind: Kind, Options: d.options, Format: "json", Err: errors.Join(d.errs...)}
}

// Batch sets how many rows To sends at once; 100 by default. With 1 the body is the row's object, not an
// array. Option batch.
func Batch(rows int) SourceOption {
	return func(d *declaration) {
		if rows < 1 {
			d.fault("http: batches of %d rows: want at least 1", rows)
		}
		d.options["batch"] = fmt.Sprint(rows)
	}
}

// Method sets the method of To: POST, which is the default, PUT or PATCH. Option method.
func Method(method string) SourceOption {
	return func(d *declaration) { d.text("method", "the method", method) }
}

// URLPerRow makes To send one request for each row. In the path and the query of its URL, {field} then stands for the
// escaped value of that field. Option url_per_row.
func URLPerRow() SourceOption { return func(d *declaration) { d.options["url_per_row"] = "true" } }

// BodyField makes To send one request for each row, whose body is the text of a field. Option body_column.
func BodyField(field string) SourceOption {
	return func(d *declaration) { d.text("body_column", "the field of the body", field) }
}

// ContentType sets the content type of the requests of To. Option content_type.
func ContentType(name string) SourceOption {
	return func(d *declaration) { d.text("content_type", "the content type", name) }
}
