package driver

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/internal/cron"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/webclient"
)

// Spec describes the connector that polls a URL or posts rows to one.
func Spec(stores objstore.Openers) spec.Spec {
	return spec.Spec{
		Name: httpdecl.Kind,
		Source: &spec.Source{
			Endpoint: spec.Endpoint{
				Doc: "the responses of an HTTP API, by polling", Options: sourceOptions, BadRecords: true, Codec: taken.Codec,
				ExactlyOnce: true, Guarantee: "checkpoints hold the part of a response that is not yet emitted; data that exists only between two polls is not seen",
			},
			Driver: Source{}, Declare: declareSource, Reread: reread, Decodes: true, Bounded: true, Ticks: true, Records: true,
			Preview: &spec.Preview{Doc: "the first records of one poll", Adapt: adaptForPreview},
			Metadata: []spec.Metadata{
				spec.SplitMetadata("url", "The URL of the page."),
				spec.OffsetMetadata("index", "The number of the record in its page, counted from 0."),
				spec.TimeMetadata("tick", "The scheduled time of the poll."),
			},
		},
		Sink: &spec.Sink{
			Endpoint: spec.Endpoint{
				Doc: "an address that gets rows by POST, in batches with an idempotency key", Options: sinkOptions, BadRecords: true,
				Guarantee: "a batch is sent again when its response is lost: a server that honours the Idempotency-Key header stores each row once",
			},
			Driver: Sink{Stores: stores}, Declare: declareSink, Remote: true, Rejects: spec.RejectsBatches,
		},
	}
}

// WebhookSpec describes the connector that accepts POST requests.
func WebhookSpec(stores objstore.Openers) spec.Spec {
	return spec.Spec{Name: "webhook", Kind: httpdecl.ListenKind, Source: &spec.Source{
		Endpoint: spec.Endpoint{
			Doc: "HTTP POST requests, which are acknowledged once they are on disk", Options: listenOptions, BadRecords: true, Codec: taken.Codec,
			Guarantee: "an acknowledged request is read once, but a sender that misses the acknowledgement sends it again: a dedupe step on an id from the sender drops the duplicate",
		},
		Driver:  Listener{Doors: new(Doors), Stores: stores},
		Declare: declareListener, RecordTime: true, Ticks: true, Records: true, Metadata: taken.Metadata,
	}}
}

// OpenSearchSpec describes the connector that writes to an index.
func OpenSearchSpec(stores objstore.Openers) spec.Spec {
	return spec.Spec{Name: "opensearch", Kind: httpdecl.BulkKind, Sink: &spec.Sink{
		Endpoint: spec.Endpoint{
			Doc: "an index of OpenSearch or Elasticsearch", Options: bulkOptions, BadRecords: true,
			ExactlyOnce: true, Guarantee: "a document has the same id however often it is sent",
		},
		Driver: Bulk{Stores: stores}, Declare: declareBulk, Remote: true, Rejects: spec.RejectsBatches, KeyOption: "id", Deletes: true,
	}}
}

// requestOptions belong to everything that sends requests.
var requestOptions = []spec.Option{
	{Name: "headers", Stored: "header.", Type: spec.Map, Secret: true, Doc: "Extra request headers, such as `{X-Api-Key: \"${secret:key}\"}`."},
	{Name: "bearer", Secret: true, Doc: "A bearer token."},
	{Name: "user", Doc: "The user for basic authentication."},
	option.Password,
	{Name: "timeout", Type: spec.Duration, Default: "30s", Doc: "The time limit for one request with its response."},
}

var oauth2Option = spec.Option{Name: "oauth2", Type: spec.Block, Doc: "OAuth 2.0 client credentials, for which a token is fetched.", Options: []spec.Option{
	{Name: "token_url", Required: true, Doc: "The URL that issues tokens."},
	{Name: "client_id", Required: true, Doc: "The client's ID."},
	{Name: "client_secret", Required: true, Secret: true, Doc: "The client's secret."},
	{Name: "scopes", Type: spec.List, Doc: "The scopes of the token."},
}}

func declareScopes(d *spec.Declaration) {
	if d.Values.Has("oauth2") {
		d.Options["scopes"] = strings.Join(d.Values["oauth2.scopes"], " ")
	}
}

var sourceOptions = slices.Concat([]spec.Option{
	{Name: "url", Required: true, Dataset: spec.Address, Doc: "The URL. `{tick}` and `{previous}` in it stand for the times of this poll and the last."},
	{Name: "every", Type: spec.Duration, Doc: "The polling interval, at least `1s`. Without it or `cron`, the source ends after one poll."},
	cron.Option, cron.Zone,
	{Name: "missed", Type: spec.Choice, Choices: []string{"newest", "all"}, Default: "newest", Doc: "Which polls to make up for after downtime."},
	{Name: "format", Stored: "response_format", Type: spec.Choice, Choices: []string{"json", "ndjson", "csv", "xml", "avro", "text"}, Default: "json", Doc: "The [format](#formats) of the responses."},
	{Name: "delimiter", Default: ",", Doc: "For `csv`: the character between cells."},
	{Name: "element", Doc: "For `xml`, where it is required: the element that forms one record."},
	{Name: "items", Doc: "A JSONPath (RFC 9535) that selects the records. Without it, the response is one record."},
	{Name: "items_optional", Type: spec.Boolean, Default: "false", Doc: "Takes a response that lacks the list of `items` for an empty page."},
	{Name: "only_changed", Type: spec.Boolean, Default: "false", Doc: "Skips responses, or with `pages` pages, that have not changed."},
	{Name: "pages", Type: spec.Block, Doc: "How to find the next page.", Options: []spec.Option{
		{Name: "next", Doc: "The JSONPath of the next page's URL or cursor, or `link` for the `Link` header."},
		{Name: "parameter", Stored: "next_parameter", Doc: "The parameter that gets the cursor."},
		{Name: "number", Stored: "page_parameter", Doc: "The parameter that counts pages."},
		{Name: "offset", Stored: "offset_parameter", Doc: "The parameter that counts records."},
		{Name: "first", Stored: "first_page", Type: spec.Integer, Doc: "The first page number or offset, in place of that in `url`, or else page 1 or offset 0."},
		{Name: "more", Doc: "The JSONPath of a flag that is false on the last page."},
		{Name: "total", Doc: "With `offset`: the JSONPath of the number of all records."},
	}},
	{Name: "incremental", Type: spec.Block, Doc: "Reads only [new and changed records](#incremental-polling).", Options: []spec.Option{
		{Name: "cursor", Required: true, Doc: "The JSONPath, within a record, of a time or number that grows with each change."},
		{Name: "parameter", Stored: "cursor_parameter", Doc: "The parameter that gets the cursor. Without it, each poll fetches all records and skips the old ones."},
		{Name: "template", Stored: "cursor_template", Doc: "The text that the parameter gets, such as `updated_at:>='{cursor}'`."},
		{Name: "start", Stored: "cursor_start", Doc: "The cursor of the first poll, which otherwise sends none."},
		{Name: "lookback", Stored: "cursor_lookback", Doc: "How far polls overlap: a duration for a time, or a whole number for a number."},
		{Name: "id", Stored: "cursor_id", Doc: "The JSONPath of a record's ID. Records are then compared by ID and cursor instead of by content."},
		{Name: "ascending", Stored: "cursor_ascending", Type: spec.Boolean, Default: "false", Doc: "Says that the server sorts by the cursor, so that offsets and page numbers can restart at each new value."},
	}},
	{Name: "other_hosts", Type: spec.Boolean, Default: "false", Doc: "Allows next pages on other hosts, which get the same headers."},
	{Name: "parameters", Stored: "parameter.", Type: spec.Map, Secret: true, Doc: "Extra query parameters."},
	{Name: "body", Doc: "A request body. The requests then use POST instead of GET."},
	{Name: "content_type", Doc: "The content type of `body`, in place of `application/json`."},
	oauth2Option,
}, requestOptions, []spec.Option{
	{Name: "max_bytes", Type: spec.Size, Min: 1, Default: "64MiB", Doc: "The size limit of a response."},
	{Name: "next_link", Type: spec.Boolean, Internal: true}, // from pages.next
	{Name: spec.RetriesOption, Type: spec.Integer, Min: 1, Internal: true},
	{Name: spec.RetryWithinOption, Type: spec.Duration, Internal: true},
	option.BadRecords,
})

func declareSource(in *spec.Input) {
	v := in.Values
	if v.Has("body") {
		in.Options["content_type"] = cmp.Or(v.Text("content_type"), "application/json")
	}
	declareScopes(&in.Declaration)
	if v.Text("format") == "text" && !in.ReadAsText() {
		in.Fail("format", "text puts the response into the field line, which must be a string")
	}
	if v.Has("pages") && !declarePages(in) {
		return
	}
	if slices.ContainsFunc([]string{"format", "delimiter", "element", "incremental", "pages", "cron", "time_zone"}, v.Has) {
		options := maps.Clone(in.Options)
		options["url"] = "https://example.com" // the URL may be a parameter that has no value yet
		in.Check("", Source{}.Check(dataflow.Connector{Format: in.Format, Options: options}, nil))
	}
}

// declarePages returns false after a fault.
func declarePages(in *spec.Input) bool {
	v := in.Values
	switch next, counted := v.Text("pages.next"), v.Has("pages.number") || v.Has("pages.offset"); {
	case v.Has("pages.next") == counted, v.Has("pages.parameter") && (next == "" || next == "link"), v.Has("pages.first") && !counted:
		in.Fail("pages", "pages are found by one thing: {next: \"$.next\"}, {next: link}, {next: \"$.cursor\", parameter: after}, {number: page} or {offset: skip}")
		return false
	case counted && !v.Has("items") && listFormats[v.Text("format")] == "":
		in.Fail("pages.number", "pages are counted until one has no items: say what these are, items: \"$.items[*]\"")
		return false
	case counted && !v.Has("pages.first"):
		startAtURL(in.Options)
	case next == "link":
		delete(in.Options, "next")
		in.Options["next_link"] = "true"
	}
	return true
}

// reread makes a source read one address once, and the pages that follow it.
func reread(options map[string]string, address string) {
	pollOnce(options)
	options["url"] = withPasswordOf(options["url"], address)
	startAtURL(options)
	if !parameter(options["cursor_parameter"]).inBody() { // the address has the cursor
		for _, name := range []string{"cursor_parameter", "cursor_template", "cursor_ascending"} {
			delete(options, name)
		}
	}
}

func pollOnce(options map[string]string) {
	for _, name := range []string{"every", "cron", "time_zone", "missed", "only_changed"} {
		delete(options, name)
	}
}

func adaptForPreview(options map[string]string, _ int) error {
	if options["body"] != "" {
		return errors.New("its requests are POSTs, which may change something on the server")
	}
	pollOnce(options)
	options[spec.RetriesOption], options[spec.RetryWithinOption] = "1", "100ms"
	return nil
}

// startAtURL makes counted pages start at the number or offset that the URL has, if it has one.
func startAtURL(options map[string]string) {
	for name, first := range map[string]int{"page_parameter": 1, "offset_parameter": 0} {
		if options[name] == "" || parameter(options[name]).inBody() {
			continue
		}
		if n, err := strconv.Atoi(webclient.Parameter(options["url"], options[name])); err == nil {
			first = n
		}
		options["first_page"] = strconv.Itoa(first)
	}
}

const postBatch = 100 // rows

var sinkOptions = slices.Concat([]spec.Option{
	{Name: "url", Required: true, Dataset: spec.Address, Doc: "The URL. `{column}` in its path or query stands for that column's value, and gives each row its own request."},
	{Name: "method", Type: spec.Choice, Choices: []string{"POST", "PUT", "PATCH"}, Default: "POST", Doc: "The request method."},
	{Name: "body", Stored: "body_column", Type: spec.Column, Doc: "The column whose text is the body. It gives each row its own request."},
	{Name: "content_type", Doc: "The content type, in place of `application/json`, or with `body` of `text/plain; charset=utf-8`."},
	oauth2Option,
	{Name: "url_per_row", Type: spec.Boolean, Internal: true}, // from url
	{Name: spec.DropRejectedOption, Type: spec.Boolean, Internal: true},
}, option.Outbox(postBatch), requestOptions)

func declareSink(out *spec.Output) {
	out.Check("url", httpdecl.To(out.Values.Text("url")).Err)
	out.Options["batch"] = cmp.Or(out.Options["batch"], strconv.Itoa(postBatch)) // as released versions store it
	declareScopes(&out.Declaration)
	v := out.Values
	columns := webrequest.Columns(v.Text("url"))
	if len(columns) > 0 {
		out.Options["url_per_row"] = "true"
		_, err := webrequest.ParseTemplate(v.Text("url"))
		out.Check("url", err)
	}
	for _, name := range columns {
		if out.Schema.Index(name) < 0 && out.Schema.Index(record.Rest) < 0 {
			out.Fail("url", "url names the column %q, which the rows do not have: for literal braces, write %%7B and %%7D", name)
		}
	}
	switch {
	case (len(columns) > 0 || v.Has("body")) && v.Has("batch") && v.Text("batch") != "1":
		out.Fail("batch", "with body or a column in url, each row has its own request: remove batch")
	case v.Has("body") && out.Schema.Fields[out.Column("body")].Type.Kind == column.KindBinary:
		out.Fail("body", "body names a binary column, and the sink sends text: cast it to string")
	case v.Has("oauth2") && (v.Has("bearer") || v.Has("user")):
		out.Fail("oauth2", "there are several ways to log in: keep one of bearer, user and oauth2")
	}
}

var bulkOptions = slices.Concat([]spec.Option{
	{Name: "url", Required: true, Doc: "The server."},
	{Name: "index", Required: true, Dataset: "index", Doc: "The index, in lower case."},
	{Name: "id", Type: spec.Columns, Doc: "The columns of the document ID. A row replaces the document with its ID."},
	{Name: "id_separator", Default: "_", Doc: "The text between the values of an `id` that has several columns."},
	{Name: "newest_by", Stored: "version", Type: spec.Column, Doc: "With `id`: a positive integer or a timestamp. An older row never replaces a newer one."},
	spec.ChangesOption,
}, option.Outbox(bulkBatch), requestOptions)

func declareBulk(out *spec.Output) {
	out.Check("", httpdecl.Bulk(out.Values.Text("url"), out.Values.Text("index")).Err)
	if len(out.Values["id"]) > 1 && out.Options["id_separator"] == "" {
		out.Options["id_separator"] = "_" // an older worker refuses it, and would take the list for one column otherwise
	}
	if out.Values.Has("newest_by") && !out.Values.Has("id") {
		out.Fail("newest_by", "newest_by compares rows that have the same id: name the column, id: sku")
	}
}

const signatureHeader = "X-Hub-Signature-256"

var listenOptions = []spec.Option{
	{Name: "address", Required: true, Dataset: spec.Address, Doc: "The host and port to listen on."},
	{Name: "path", Required: true, Doc: "The URL path, beginning with `/`."},
	{Name: "subpaths", Type: spec.Boolean, Default: "false", Doc: "Also accepts the paths below `path` that no other source has."},
	{Name: "methods", Type: spec.List, Doc: "The accepted methods, in place of `POST`."},
	{Name: "allow_empty", Type: spec.Boolean, Default: "false", Doc: "Takes a request without a body for an empty record."},
	{Name: "status", Type: spec.Integer, Default: "204", Doc: "The status that acknowledges a record, from 200 to 204."},
	{Name: "echo", Type: spec.Boolean, Default: "false", Doc: "Returns the body in the response, as `application/octet-stream`. It needs a `status` other than 204."},
	option.BodyFormat,
	{Name: "token", Stored: "bearer", Secret: true, Doc: "A token that senders must present as `Authorization: Bearer`."},
	{Name: "hmac", Secret: true, Doc: "A key with which senders must sign the body (HMAC-SHA256, in hex or base64)."},
	{Name: "signature", Stored: "hmac_header", Default: signatureHeader, Doc: "The header that carries the signature."},
	{Name: "certificate", Doc: "The PEM file of a TLS certificate on the listening node. It is read for each connection."},
	{Name: "key", Doc: "The PEM file of the certificate's key."},
	{Name: "nodes", Type: spec.Choice, Choices: []string{"ingress"}, Doc: "Makes all [ingress nodes](#high-availability-with-ingress-nodes) listen."},
	{Name: "durable", Type: spec.Choice, Choices: []string{"disk", "store"}, Default: "disk", Doc: "Where a record is before it is acknowledged. `store` requires `nodes`."},
	{Name: "quota", Type: spec.Size, Min: 1 << 20, Default: "1GiB", Doc: "How much unprocessed data may be stored before senders get status 503."},
	{Name: "max_bytes", Type: spec.Size, Min: 1, Default: "1MiB", Doc: "The size limit of a request body."},
	option.BadRecords,
}

func declareListener(in *spec.Input) {
	v := in.Values
	option.DeclareBody(in)
	if !strings.HasPrefix(v.Text("path"), "/") {
		in.Fail("path", "the path is %q: it begins with /", v.Text("path"))
	}
	for _, name := range []string{"token", "hmac"} {
		if v.Has(name) && v.Text(name) == "" {
			in.Fail(name, "%s is empty, which would let every request in", name)
		}
	}
	if v.Has("hmac") {
		in.Options["hmac_header"] = cmp.Or(v.Text("signature"), signatureHeader) // as released versions store it
	} else if v.Has("signature") {
		in.Fail("signature", "signature names a header for hmac: give the key, hmac: \"${secret:NAME}\"")
	}
	in.Check("", httpdecl.CheckDoor(in.Options))
}
