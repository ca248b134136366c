package supervisor

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A connection is the SDK's ConnectionResult. Hooks tell an empty field from an absent one.
type connection struct {
	Message  string  `json:"type"`
	ID       string  `json:"conn_id"`
	Type     string  `json:"conn_type"`
	Host     *string `json:"host"`
	Schema   *string `json:"schema"`
	Login    *string `json:"login"`
	Password *string `json:"password"`
	Port     *uint64 `json:"port"`
	Extra    *string `json:"extra"`
}

// parseConnection reads Airflow's URI or JSON form. Its errors contain no part of the text.
func parseConnection(id, text string) (*connection, error) {
	text = strings.TrimSpace(text)
	parse := connectionFromURI
	if strings.HasPrefix(text, "{") {
		parse = connectionFromJSON
	}
	c, port, err := parse(text)
	if err != nil {
		return nil, err
	}
	if port != "" {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return nil, errors.New("its port is not a number up to 65535: in a URI, percent-encode the special characters of the password")
		}
		c.Port = &n
	}
	if c.Type == "postgresql" {
		c.Type = "postgres"
	}
	c.Message, c.ID, c.Type = "ConnectionResult", id, strings.ReplaceAll(c.Type, "-", "_")
	return c, nil
}

func connectionFromJSON(text string) (c *connection, port string, err error) {
	var fields struct {
		connection
		Port        json.RawMessage `json:"port"`
		Extra       json.RawMessage `json:"extra"`
		Description *string         `json:"description"`
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if d.Decode(&fields) != nil || !json.Valid([]byte(text)) {
		return nil, "", errors.New("want a JSON object with port, extra and the strings conn_type, host, login, password and schema")
	}
	c = &fields.connection
	if c.Type == "" {
		c.Type = c.Message // the stand-in accepts "type"
	}
	if extra := unquoted(fields.Extra); extra != "" {
		c.Extra = &extra
	}
	return c, unquoted(fields.Port), nil
}

// unquoted returns the content of a JSON string, nothing for null, and any other value as it is.
func unquoted(raw json.RawMessage) (text string) {
	if json.Unmarshal(raw, &text) != nil {
		return string(raw)
	}
	return text
}

// connectionURI has the type, the protocol of the host, user information, host, port, schema and query. net/url would
// refuse the escaped hosts and the second scheme that Airflow allows.
var connectionURI = regexp.MustCompile(`^([A-Za-z][\w+.-]*)://([A-Za-z][\w+.-]*://)?([^/?#]*@)?(\[[^\]]*\]|[^/?#:]*)(?::([^/?#]*))?(?:/([^?#]*))?(?:\?([^#]*))?$`)

func connectionFromURI(text string) (c *connection, port string, err error) {
	m := connectionURI.FindStringSubmatch(text)
	if m == nil {
		return nil, "", errors.New("want JSON, or a URI such as postgres://USER:PASSWORD@HOST:5432/DATABASE with special characters percent-encoded")
	}
	host := unescape(strings.Trim(m[4], "[]"))
	if !strings.Contains(host, "/") {
		host = strings.ToLower(host)
	}
	if host != "" {
		host = m[2] + host
	}
	c = &connection{Type: strings.ToLower(m[1]), Host: &host, Schema: new(unescape(m[6]))}
	if user, given := strings.CutSuffix(m[3], "@"); given {
		login, password, hasPassword := strings.Cut(user, ":")
		c.Login = new(unescape(login))
		if hasPassword {
			c.Password = new(unescape(password))
		}
	}
	if m[7] != "" {
		c.Extra = new(extraOf(m[7]))
	}
	return c, m[5], nil
}

// extraOf returns the parameters of a query as a JSON object, in their order.
func extraOf(query string) string {
	var fields [][]byte
	for pair := range strings.FieldsFuncSeq(strings.ReplaceAll(query, "+", " "), func(r rune) bool { return r == '&' }) {
		name, value, _ := strings.Cut(pair, "=")
		if name == "__extra__" {
			return unescape(value)
		}
		fields = append(fields, slices.Concat(quoted(unescape(name)), []byte(": "), quoted(unescape(value))))
	}
	return "{" + string(bytes.Join(fields, []byte(", "))) + "}"
}

func quoted(text string) json.RawMessage {
	b, _ := json.Marshal(text) //nolint:errcheck // every string has an encoding
	return b
}

var percentEscape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// unescape leaves a stray percent sign as it is, as Python does.
func unescape(text string) string {
	return percentEscape.ReplaceAllStringFunc(text, func(escape string) string {
		b, _ := url.PathUnescape(escape) //nolint:errcheck // it is well-formed
		return b
	})
}
