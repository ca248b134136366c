package from

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var plainURLPath = regexp.MustCompile(`^/[\w/-]*$`)

// handleRequests translates HandleHttpRequest whose requests are all answered at once, with a fixed status.
func (n *nifi) handleRequests(p *processor, w *way) string {
	p.service([]string{"StandardHttpContextMap"}, "HTTP Context Map")
	text := "webhook: {address: " + quoted("127.0.0.1:"+p.text("80", "Listening Port"))
	switch paths := p.word("Allowed Paths"); {
	case paths == "" || paths == ".*" || paths == "/.*":
		text += `, path: "/", subpaths: true`
	case plainURLPath.MatchString(paths):
		text += ", path: " + quoted(paths)
	default:
		p.fault("Allowed Paths", "want one path such as /orders, or all paths")
	}
	var methods []string
	for _, m := range []string{"GET", "POST", "PUT", "DELETE", "HEAD", "OPTIONS"} {
		if p.text(fmt.Sprint(m != "HEAD" && m != "OPTIONS"), "Allow "+m) == "true" {
			methods = append(methods, m)
		}
	}
	methods = append(methods, strings.Fields(strings.ToUpper(strings.ReplaceAll(p.word("Additional HTTP Methods"), ",", " ")))...)
	n.note(p.at, "%s listens only on 127.0.0.1: for other machines, add a certificate and a token or an HMAC key", p.name)
	n.note(p.at, "%s: a multipart request is one record in a flow, where NiFi makes a FlowFile of each part", p.name)
	w.text, w.bodies = "line", true
	return text + ", methods: " + quotedList(methods) + ", allow_empty: true, format: text" + n.response(p) + "}"
}

// response returns the options for the HandleHttpResponse that gets the unchanged requests of p.
func (n *nifi) response(p *processor) string {
	responses := slices.DeleteFunc(p.downstream(nil), func(x *processor) bool { return x.kind != "HandleHttpResponse" })
	unchanged := p.downstream(func(x *processor) []*processor {
		if x == p || x.logs() || x.kind == "UpdateAttribute" {
			return x.next("success")
		}
		return nil
	})
	if len(responses) != 1 || !slices.Contains(unchanged, responses[0]) {
		p.fault("", "a flow answers each request as soon as it is stored: connect one HandleHttpResponse directly to this processor")
		return ""
	}
	responses[0].answers = true
	switch status := responses[0].need("HTTP Status Code"); status {
	case "200", "201", "202", "203":
		return ", status: " + status + ", echo: true"
	case "204":
	default:
		responses[0].fault("HTTP Status Code", "want a fixed status from 200 to 204")
	}
	return ""
}
