package from

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	urlProperties         = []string{"HTTP URL", "Remote URL", "URL"}
	contentTypeProperties = []string{"Request Content-Type", "Content-Type"}

	// pastHost matches the start of a URL that includes its whole host.
	pastHost = regexp.MustCompile(`^https?://[^/?]+[/?]`)
)

func (p *processor) method() string {
	if p.kind == "PostHTTP" {
		return "POST"
	}
	return strings.ToUpper(p.text("GET", "HTTP Method"))
}

func (p *processor) sendsBody() bool {
	return slices.Contains([]string{"POST", "PUT", "PATCH"}, p.method())
}

// variesURL reports whether the URL or a header uses the Expression Language.
func (p *processor) variesURL() bool {
	return slices.ContainsFunc(append(p.headers(), urlProperties...), func(name string) bool {
		return p.props[name] != nil && strings.Contains(p.props[name].Value, "${")
	})
}

// variesRequest reports whether the URL or a header can differ between the FlowFiles of a way.
func (p *processor) variesRequest(w *way) bool {
	return p.varies(p.has(urlProperties...), w) || p.variesHeaders(w)
}

func (p *processor) varies(name string, w *way) bool {
	if p.props[name] == nil {
		return false
	}
	text, _ := p.scope.expand(p.props[name].Value)
	x := language{text, w.fork(), p}
	value, err := x.all()
	_, fixed := fixedText(value)
	return err != nil || !fixed
}

// poll is a source that reads an address on the schedule of timer.
func (n *nifi) poll(p, timer *processor, w *way) string {
	p.reached = true
	if m := p.method(); m != "GET" {
		p.fault("HTTP Method", "%s without an incoming connection cannot be translated: trigger it with GenerateFlowFile", m)
	}
	options := n.requestOptions(p, w)
	if p.kind == "GetHTTP" {
		options += ", only_changed: true"
	}
	format := w.messages(p)
	w.asks = format == ""
	delete(w.attributes, "mime.type")
	w.left["mime.type"] = errResponseType
	return fmt.Sprintf("http: {url: %s, %s%s%s}", quoted(p.required(w, urlProperties...)), n.schedule(timer, "every"), format, options)
}

// send adds a request step, which puts the response into a column unless that is "".
func (n *nifi) send(p *processor, w *way, response string) {
	w.needSingle(p)
	options := fmt.Sprintf("url: %s, method: %s", n.address(p, w), quoted(p.method()))
	if p.sendsBody() {
		options += n.body(p, w)
	}
	options += n.requestOptions(p, w)
	if response != "" {
		options += ", text: " + response
	}
	text := fmt.Sprintf("{name: %s, request: {%s}}", w.unique(p.label(), "-"), options)
	w.steps, w.keeps = append(w.steps, &flowStep{text: text, once: p}), true
}

// request translates InvokeHTTP in the middle of a flow. The response becomes the content.
func (n *nifi) request(p *processor, w *way) {
	if p.next("Response") == nil {
		n.send(p, w, "")
		return
	}
	response := w.newColumn("response")
	n.send(p, w, response)
	w.setText(response)
	w.bodies = true
	delete(w.attributes, "mime.type")
	w.left["mime.type"] = errResponseType
}

// post translates PostHTTP, and InvokeHTTP that only sends the content.
func (n *nifi) post(p *processor, w *way) string {
	p.oneByOne(w)
	if p.variesHeaders(w) { // the sink has only fixed ones
		n.send(p, w, "")
		return "blackhole: {}"
	}
	w.keeps = true
	steps := len(w.steps)
	text := "http: {url: " + n.address(p, w) + n.requestOptions(p, w)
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
