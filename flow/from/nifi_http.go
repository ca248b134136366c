package from

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	urlProperties         = []string{"HTTP URL", "Remote URL"}
	contentTypeProperties = []string{"Request Content-Type", "Content-Type"}

	// pastHost matches the start of a URL that includes its whole host.
	pastHost = regexp.MustCompile(`^https?://[^/?]+[/?]`)
)

func (p *processor) method() string { return strings.ToUpper(p.text("GET", "HTTP Method")) }

func (p *processor) sendsBody() bool {
	return slices.Contains([]string{"POST", "PUT", "PATCH"}, p.method())
}

func (p *processor) variesURL() bool {
	v := p.props[p.has(urlProperties...)]
	return v != nil && strings.Contains(v.Value, "${")
}

// usesResponse reports whether more than a log gets the responses of InvokeHTTP.
func (p *processor) usesResponse() bool {
	return slices.ContainsFunc(p.next("Response"), func(x *processor) bool { return !x.onlyLogs() })
}

// poll is a source that reads an address on the schedule of timer.
func (n *nifi) poll(p, timer *processor, w *way) string {
	p.reached = true
	if m := p.method(); m != "GET" {
		p.fault("HTTP Method", "%s brings nothing in: only GET does", m)
	}
	n.web(p)
	format := w.messages(p)
	w.asks = format == ""
	delete(w.attributes, "mime.type")
	w.left["mime.type"] = errResponseType
	return fmt.Sprintf("http: {url: %s, every: %s%s}", quoted(p.required(w, urlProperties...)), n.span(timer), format)
}

// request translates InvokeHTTP whose response becomes the content.
func (n *nifi) request(p *processor, w *way) {
	n.web(p)
	w.needSingle(p)
	options := fmt.Sprintf("url: %s, method: %s", n.address(p, w), quoted(p.method()))
	if p.sendsBody() {
		options += n.body(p, w)
	}
	response := w.newColumn("response")
	text := fmt.Sprintf("{name: %s, request: {%s, text: %s}}", w.unique(p.label(), "-"), options, response)
	w.steps = append(w.steps, &flowStep{text, p})
	w.setText(response)
	w.bodies, w.keeps = true, true
	delete(w.attributes, "mime.type")
	w.left["mime.type"] = errResponseType
}

// post translates InvokeHTTP that only sends the content.
func (n *nifi) post(p *processor, w *way) string {
	n.web(p)
	p.oneByOne(w)
	w.keeps = true
	steps := len(w.steps)
	text := "http: {url: " + n.address(p, w)
	if p.method() != "POST" {
		text += ", method: " + p.method()
	}
	if w.text != "" || len(w.steps) > steps {
		w.needSingle(p)
		return text + n.body(p, w) + "}"
	}
	if kind := p.text("${mime.type}", contentTypeProperties...); kind != "${mime.type}" && kind != "application/json" {
		text += ", content_type: " + quoted(p.required(w, contentTypeProperties...))
	}
	return text + ", batch: 1}"
}

// body returns the options that send the content.
func (n *nifi) body(p *processor, w *way) string {
	inner := w.fork()
	if w.left["mime.type"] == nil {
		inner.attributes["mime.type"] = cmp.Or(w.attributes["mime.type"], "''")
	}
	kind := cmp.Or(p.fixed(inner, "${mime.type}", contentTypeProperties...), "application/octet-stream")
	return fmt.Sprintf(", body: %s, content_type: %s", w.store("body", w.needText(p)), quoted(kind))
}

// address returns the URL template of a request, and adds the columns that it names.
func (n *nifi) address(p *processor, w *way) string {
	name, url := p.has(urlProperties...), ""
	for _, part := range n.template(p, name, strings.TrimSpace(p.text("", name)), w) {
		text, fixed := fixedText(part.value)
		switch {
		case fixed:
			url += strings.NewReplacer("{", "%7B", "}", "%7D").Replace(text)
		case !pastHost.MatchString(url):
			p.fault(name, "a flow takes only parts of the path and the query from records: write the host into the URL")
		default:
			url += "{" + w.store("url", concatText(part.value)) + "}"
			n.note(p.spotOf(name), "%s: a flow escapes the values in the URL, so each is one path segment or query value", p.name)
		}
	}
	if p.text("", name) == "" {
		p.fault(name, "it is missing")
	}
	return quoted(url)
}

func (n *nifi) web(p *processor) {
	p.seen(contentTypeProperties...) // it matters only with a body
	p.seen("Request Password", "Basic Authentication Password")
	for _, name := range []string{"Request Username", "Basic Authentication Username", "Request OAuth2 Access Token Provider", "oauth2-access-token-provider"} {
		if p.text("", name) != "" {
			p.fault(name, "definitions have no passwords: leave it out, and add user and password, or oauth2, to the flow")
		}
	}
}
