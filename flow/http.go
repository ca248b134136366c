package flow

import (
	"iter"
	"strconv"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/internal/webclient"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/stream"
)

// httpSource reads an address again and again.
var httpSource = Source{
	Name: "http", Doc: "the responses of an HTTP API, by polling", Ticks: true, Asks: true, Refuses: true,
	Once: true, Why: "checkpoints hold the part of a response that is not yet emitted; data that exists only between two polls is not seen",
	Settings: []Setting{
		{Name: "url", Type: Text, Required: true, Doc: "the address; {tick} in it is the time for which it is read, {previous} the time before"},
		{Name: "every", Type: Span, Doc: "how often it is read; without it once, and the flow ends"},
		{Name: "items", Type: Text, Doc: "the parts of an answer that are records, such as \"$.items[*]\"; the whole by default"},
		{Name: "items_optional", Type: Switch, Doc: "take a response without the list that items names for an empty page; by default it is an error"},
		{Name: "missed", Type: Choice, Choices: []string{"newest", "all"}, Doc: "which readings are made up for that passed while the flow was away; newest by default"},
		{Name: "only_changed", Type: Switch, Doc: "ask for an answer only if it is another than the last"},
		{Name: "pages", Type: Block, Doc: "how to find the next page: {next: \"$.next\"} names its address in the answer, {next: link} takes the header Link, {next: \"$.cursor\", parameter: after} sends what it finds, {number: page} counts"},
		headersSetting,
		{Name: "bearer", Type: Text, Secret: true, Doc: "a token, \"${secret:NAME}\""},
		userSetting, passwordSetting,
		{Name: "oauth2", Type: Block, Doc: "the credentials of a client, for which a token is fetched: {token_url: ..., client_id: ..., client_secret: \"${secret:NAME}\", scopes: [...]}"},
		{Name: "body", Type: Text, Doc: "JSON that is sent with each request, which is a POST then"},
	},
	Open: func(s *Settings) stream.Source[[]byte] {
		var o []http.SourceOption
		if s.Has("body") {
			o = append(o, http.Post("application/json", s.Text("body")))
		}
		if s.Has("oauth2") {
			a := s.c.settings(s.nodes["oauth2"], "oauth2", oauthSettings)
			o = append(o, http.OAuth2(a.Text("token_url"), a.Text("client_id"), a.Text("client_secret"), a.List("scopes")...))
		}
		if s.Has("every") {
			o = append(o, http.Every(s.Span("every", time.Minute)))
		}
		if s.Has("items") {
			o = append(o, http.Items(s.Text("items")))
		}
		if s.Switch("items_optional") {
			o = append(o, http.ItemsOptional())
		}
		if s.Text("missed") == "all" {
			o = append(o, http.CatchUp())
		}
		if s.Switch("only_changed") {
			o = append(o, http.OnlyChanged())
		}
		o = append(append(o, s.login()...), s.pages()...)
		return http.Source(s.Text("url"), stream.Raw(), o...)
	},
}

// httpSink sends rows to an address.
var httpSink = Sink{
	Name: "http", Doc: "an address that gets rows by POST, in batches with an idempotency key", Refuses: true, Sends: true,
	Why: "a batch is sent again when its response is lost: a server that honours the Idempotency-Key header stores each row once",
	Settings: []Setting{
		{Name: "url", Type: Text, Required: true, Doc: "the address"},
		{Name: "batch", Type: Whole, Doc: "rows that are sent at once, as a JSON array; 100 by default, and with 1 the row itself"},
		quotaSetting,
		headersSetting,
		{Name: "bearer", Type: Text, Secret: true, Doc: "a token, \"${secret:NAME}\""},
		userSetting, passwordSetting,
	},
	Open: func(s *Settings) stream.Sink {
		return s.waits(http.To(s.Text("url"), append(s.login(), http.Batch(s.Whole("batch", 100)))...))
	},
}

// reading is the source that reads an address once which had no answer, and the pages behind it.
func (s *Settings) reading(address string) stream.Source[[]byte] {
	src := httpSource.Open(s)
	for _, name := range []string{"every", "missed", "only_changed"} {
		delete(src.Options, name)
	}
	src.Options["url"], src.Options["retries"] = address, "1" // one that is not answered again is refused again
	if name := src.Options["page_parameter"]; name != "" {
		src.Options["first_page"] = strconv.Itoa(firstPage(address, name))
	}
	return src
}

// firstPage returns the page number that an address has in a parameter, or 1 if it has none.
func firstPage(address, parameter string) int {
	n, err := strconv.Atoi(webclient.Parameter(address, parameter))
	if err != nil {
		return 1
	}
	return n
}

var headersSetting = Setting{Name: "headers", Type: Block, Doc: "headers to send, such as {Authorization: \"Bearer ${secret:NAME}\"}"}

// named yields names with their values, which may be secrets. want says what a setting takes that is something else.
func (s *Settings) named(setting, want string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		if n := s.nodes[setting]; n != nil && n.Kind != yaml.MappingNode {
			s.Fault(setting, "%s", want)
		}
		for key, value := range yamlfile.Pairs(s.nodes[setting]) {
			if text, ok := s.c.scalar(value, Setting{Name: key.Value, Type: Text, Secret: true}); ok && !yield(key.Value, text) {
				return
			}
		}
	}
}

// login returns the options by which a server knows who asks.
func (s *Settings) login() (o []http.SourceOption) {
	for name, value := range s.named("headers", "headers are names with their values, such as {X-Shop: north}") {
		o = append(o, http.Header(name, value))
	}
	if s.Has("bearer") {
		o = append(o, http.Bearer(s.Text("bearer")))
	}
	if s.Has("user") {
		o = append(o, http.Basic(s.Text("user"), s.Text("password")))
	}
	return o
}

var oauthSettings = []Setting{
	{Name: "token_url", Type: Text, Required: true, Doc: "the address that gives tokens"},
	{Name: "client_id", Type: Text, Required: true, Doc: "the client's id"},
	{Name: "client_secret", Type: Text, Required: true, Secret: true, Doc: "the client's secret, \"${secret:NAME}\""},
	{Name: "scopes", Type: List, Doc: "what the token is for"},
}

var pagesSettings = []Setting{
	{Name: "next", Type: Text, Doc: "where the answer has the address of the next page, such as \"$.next\"; link for the header Link"},
	{Name: "parameter", Type: Text, Doc: "the parameter of the address that gets what next finds, where that is no address"},
	{Name: "number", Type: Text, Doc: "the parameter of the address that counts pages, from its value in url on, or else from 1"},
}

// pages returns the option that finds further pages.
func (s *Settings) pages() []http.SourceOption {
	if !s.Has("pages") {
		return nil
	}
	p := s.c.settings(s.nodes["pages"], "pages", pagesSettings)
	switch next := p.Text("next"); {
	case p.Has("next") == p.Has("number"), p.Has("parameter") && (next == "" || next == "link"):
		p.Fault("", "pages are found by one thing: {next: \"$.next\"}, {next: link}, {next: \"$.cursor\", parameter: after} or {number: page}")
	case p.Has("number") && !s.Has("items"):
		p.Fault("number", "pages are counted until one has no items: say what these are, items: \"$.items[*]\"")
	case p.Has("number"):
		return []http.SourceOption{http.PageNumber(p.Text("number"), firstPage(s.Text("url"), p.Text("number")))}
	case next == "link":
		return []http.SourceOption{http.NextLink()}
	case p.Has("parameter"):
		return []http.SourceOption{http.Cursor(next, p.Text("parameter"))}
	default:
		return []http.SourceOption{http.NextPath(next)}
	}
	return nil
}
