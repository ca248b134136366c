package from

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

var defaultPorts = map[string]string{"sftp": "22", "ftp": "21"}

// protocol returns sftp or ftp for the processors of those servers, and else "".
func (p *processor) protocol() string {
	switch {
	case strings.HasSuffix(p.kind, "SFTP"):
		return "sftp"
	case strings.HasSuffix(p.kind, "FTP"):
		return "ftp"
	}
	return ""
}

// server returns where the files of a processor for SFTP or FTP are, and how it logs in.
func (n *nifi) server(p *processor, folder string) (where, login string) {
	host, user := p.word("Hostname"), p.word("Username")
	if host == "" || user == "" {
		p.fault("Hostname", "it wants a host and a user")
	}
	if port := p.word("Port"); port != "" && port != defaultPorts[p.protocol()] {
		host += ":" + port
	}
	if !path.IsAbs(folder) {
		folder = "/~/" + folder
	}
	if key := p.word("Private Key Path"); key != "" {
		login = ", key: " + quoted(key)
	} else {
		secret := named(p.protocol(), p.word("Hostname"))
		login = `, password: "${secret:` + secret + `}"`
		n.note(p.at, "%s: definitions have no passwords: put it into the secret %s", p.name, secret)
	}
	if known := p.word("Host Key File"); known != "" {
		login += ", known_hosts: " + quoted(known)
	}
	return p.protocol() + "://" + user + "@" + host + folder, login
}

// program makes a source of a command.
func (n *nifi) program(p *processor) string {
	args := []string{quoted(p.need("Command"))}
	for _, a := range splitArguments(p.word("Command Arguments"), p.text(" ", "Argument Delimiter")) {
		args = append(args, quoted(a))
	}
	folder := ""
	if dir := p.word("Working Directory"); dir != "" {
		folder = ", folder: " + quoted(dir)
	}
	return fmt.Sprintf("exec: {command: [%s], every: %s%s}", strings.Join(args, ", "), n.span(p), folder)
}

// splitArguments splits text at a delimiter outside of double quotes, and removes the quotes.
func splitArguments(text, delimiter string) (args []string) {
	if text == "" {
		return nil
	}
	args = []string{""}
	inQuotes := false
	for _, c := range text {
		switch {
		case c == '"':
			inQuotes = !inQuotes
		case string(c) == delimiter && !inQuotes:
			args = append(args, "")
		default:
			args[len(args)-1] += string(c)
		}
	}
	return slices.DeleteFunc(args, func(a string) bool { return a == "" })
}

// search makes a sink of a processor that writes to Elasticsearch.
func (n *nifi) search(p *processor, w *way) string {
	at := p
	if s := p.service([]string{"ElasticSearchClientServiceImpl"}, "el-rest-client-service", "Client Service"); s != nil {
		at = s
	}
	address := at.word("elasticsearch-http-url", "el-cs-http-hosts", "HTTP Hosts")
	if address == "" || strings.Contains(address, ",") {
		p.fault("", "it wants the address of one server")
	}
	if operation := p.text("index", "put-es-index-op", "put-es-record-index-op", "put-es-json-index-op", "Index Operation"); operation != "index" {
		p.fault(p.has("put-es-index-op", "put-es-record-index-op", "put-es-json-index-op", "Index Operation"), "%s is not to be had, only index", operation)
	}
	text := fmt.Sprintf("opensearch: {url: %s, index: %s", quoted(address), quoted(p.need("put-es-index", "el-rest-fetch-index", "Index")))
	if id := p.word("put-es-id-attr", "put-es-json-id-attr", "Identifier Attribute"); id != "" {
		value := fieldOf(w.attributes[id])
		if !column.MatchString(value) {
			p.fault(p.has("put-es-id-attr", "put-es-json-id-attr", "Identifier Attribute"), "%s: an id is a field of the record", id)
		} else {
			text += ", id: " + value
		}
	}
	return text + "}"
}
