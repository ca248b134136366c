package from

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file translates the headers and the credentials of HTTP requests. Credentials become references to secrets.

var (
	headerName = regexp.MustCompile(`^[A-Za-z][\w.-]*$`)
	// builtInProperty matches the properties of InvokeHTTP that look like headers and that its rules do not list.
	builtInProperty = regexp.MustCompile(`^(Content-Type|idle-timeout|proxy-configuration-service|invokehttp-.*|form-body-form-name|oauth2-.*)$`)
	// publicHeader matches the headers whose fixed values are known not to be credentials.
	publicHeader = regexp.MustCompile(`(?i)^(accept(-.*)?|content-.*|user-agent|cache-control|pragma|prefer|origin|x-requested-with|.*-version|.*-host)$`)
	// transportHeader matches those that the HTTP client must set itself.
	transportHeader = regexp.MustCompile(`(?i)^(host|content-length|transfer-encoding|accept-encoding)$`)
	authScheme      = regexp.MustCompile(`(?i)^(bearer|basic|token)?\W*$`)
	keyInURL        = regexp.MustCompile(`(?i)[?&][\w-]*(key|token|secret|password|appid)=`)
)

// headers returns the dynamic properties of a processor that sends them as headers.
func (p *processor) headers() []string {
	if p.kind == "PostHTTP" {
		return nil
	}
	names := slices.AppendSeq(slices.Clone(p.sensitive), maps.Keys(p.props))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return !headerName.MatchString(name) || builtInProperty.MatchString(name) || rulesOf[p.kind].listed(name)
	})
}

func (p *processor) variesHeaders(w *way) bool {
	return slices.ContainsFunc(p.headers(), func(name string) bool { return p.varies(name, w) })
}

// secret returns the reference to a secret for a property, and tells the user to create it.
func (n *nifi) secret(p *processor, property string) string {
	base := strings.ToLower(named(p.label(), property))
	name, owner := base, secretOwner{p, property}
	for i := 2; n.secrets[name] != (secretOwner{}) && n.secrets[name] != owner; i++ {
		name = fmt.Sprint(base, "-", i)
	}
	n.secrets[name] = owner
	p.seen(property)
	n.note(p.spotOf(property), "%s, %s: put its value into the secret %s", p.name, property, name)
	return "${secret:" + name + "}"
}

// A secretOwner is the property that a secret stands for. Processors may have equal names.
type secretOwner struct {
	p        *processor
	property string
}

// login returns the options user and password, if a processor has a user under one of some names.
func (n *nifi) login(p *processor, names ...string) string {
	p.seen("Password", "Request Password", "Basic Authentication Password")
	user := p.word(names...)
	if user == "" {
		return ""
	}
	return ", user: " + quoted(user) + ", password: " + quoted(n.secret(p, "Password"))
}

// requestOptions returns the options for the credentials and the headers of a request.
func (n *nifi) requestOptions(p *processor, w *way) string {
	p.seen(contentTypeProperties...) // it matters only with a body
	if keyInURL.MatchString(p.text("", urlProperties...)) {
		n.note(p.spotOf(urlProperties...), "%s: its URL seems to hold a credential, which all who can view the flow will see", p.name)
	}
	users := []string{"Request Username", "Basic Authentication Username"}
	if p.kind != "InvokeHTTP" {
		users = []string{"Username"}
	}
	options := n.login(p, users...) + n.oauth2(p)
	var fixed, columns []field
	if accept := p.word("Accept Content-Type"); accept != "" {
		fixed = append(fixed, field{"Accept", accept})
	}
	for _, name := range p.headers() {
		switch {
		case transportHeader.MatchString(name):
			p.seen(name)
			p.fault(name, "a flow sets this header itself: remove it from a copy of the definition")
		case p.varies(name, w) && p.in > 0:
			columns = append(columns, field{name, n.headerColumn(p, name, w)})
		case p.varies(name, w):
			p.seen(name)
			p.fault(name, "a source sends only fixed headers: trigger the request with GenerateFlowFile")
		case publicHeader.MatchString(name) && !slices.Contains(p.sensitive, name):
			fixed = append(fixed, field{name, p.fixed(w, "", name)})
		default:
			fixed = append(fixed, field{name, n.secret(p, name)})
		}
	}
	if fixed != nil {
		options += ", headers: " + fieldMap(fixed)
	}
	if columns != nil {
		options += ", header_columns: " + fieldMap(columns)
	}
	return options
}

// headerColumn returns the column of a header that depends on the FlowFile. Its faults do not quote the property.
func (n *nifi) headerColumn(p *processor, name string, w *way) string {
	x := language{p.text("", name), w, p}
	parts, err := x.parts()
	if err != nil {
		p.fault(name, "this header uses an attribute or a function that the flow lacks: add it to headers or header_columns by hand")
		return "line"
	}
	for _, part := range parts {
		if text, fixed := fixedText(part.value); fixed && !publicHeader.MatchString(name) && !authScheme.MatchString(text) {
			p.fault(name, "this header joins attributes with a fixed text, which may be a credential: add it to header_columns by hand")
			return "line"
		}
	}
	if !publicHeader.MatchString(name) && strings.Contains(p.text("", name), "(") {
		n.note(p.spotOf(name), "%s, %s: the constants of this expression are copied into the flow, so check it for credentials", p.name, name)
	}
	return w.store("header", n.textValue(p, name, p.text("", name), w))
}

// oauth2 returns the option for a processor's token provider, if it has one.
func (n *nifi) oauth2(p *processor) string {
	const provider = "StandardOauth2AccessTokenProvider"
	name := p.has("oauth2-access-token-provider", "Request OAuth2 Access Token Provider")
	s := p.service([]string{provider}, name)
	if s == nil && p.text("", name) != "" {
		p.fault(name, "the service is not in the file: download the definition with its external services")
	}
	if s == nil || s.kind != provider {
		return ""
	}
	if grant := s.has("grant-type", "Grant Type"); s.text("password", grant) != "client_credentials" {
		s.fault(grant, "a flow fetches tokens only with client credentials")
	}
	text := fmt.Sprintf(", oauth2: {token_url: %s, client_id: %s, client_secret: %s", quoted(s.need("authorization-server-url", "Authorization Server URL")),
		quoted(s.need("client-id", "Client ID")), quoted(n.secret(s, "client-secret")))
	if scopes := strings.Fields(s.word("scope", "Scope")); len(scopes) > 0 {
		text += ", scopes: " + quotedList(scopes)
	}
	return text + "}"
}

func quotedList(texts []string) string {
	all := make([]string, len(texts))
	for i, text := range texts {
		all[i] = quoted(strings.TrimSpace(text))
	}
	return "[" + strings.Join(all, ", ") + "]"
}
