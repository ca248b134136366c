package driver

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/secret"
)

// pastedFile is the setting of a connection that holds the text of a whole file of client properties.
const pastedFile = "client.properties"

var (
	propertyLine = regexp.MustCompile(`^([^=:\s]*)\s*[=:]?\s*(.*)$`)
	javaEscape   = regexp.MustCompile(`\\(u[0-9a-fA-F]{4}|.)`)
)

// ParseProperties reads client properties in the format of java.util.Properties, checks them, and resolves aliases.
// Its errors do not quote unknown lines, which may be parts of a password.
func ParseProperties(text string) (map[string]string, error) {
	props, all := map[string]string{}, properties()
	lines := strings.Split(strings.TrimPrefix(text, "\ufeff")+"\n", "\n")
	for i := 0; i < len(lines); i++ {
		line, at := strings.TrimSpace(lines[i]), i+1
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		for (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 { // it ends at the empty last line at the latest
			i++
			line = line[:len(line)-1] + strings.TrimSpace(lines[i])
		}
		m := propertyLine.FindStringSubmatch(line)
		name, value := m[1], unescapeJava(m[2])
		if _, known := all[name]; !known {
			return nil, fmt.Errorf("line %d is not NAME=VALUE with a known client property: correct or remove it", at)
		}
		if _, err := checkProperty(anySide, name, value); err != nil {
			return nil, fmt.Errorf("line %d: %w", at, err)
		}
		props[def(aliases[name], name)] = value
	}
	return props, nil
}

func unescapeJava(text string) string {
	return javaEscape.ReplaceAllStringFunc(text, func(escape string) string {
		if c, _, _, err := strconv.UnquoteChar(escape, 0); err == nil && strings.Contains("tnrfu", escape[1:2]) {
			return string(c)
		}
		return escape[1:]
	})
}

// pastedProperties returns what a connection has from its pastedFile, as gather does. The map is never nil.
func pastedProperties(text string) (map[string]string, error) {
	if secret.IsReference(text) { // a job is checked without its secrets, so the file may have anything
		return map[string]string{registryURL: "http://host.invalid", jaasConfig: text}, nil
	}
	file, err := ParseProperties(text)
	// The console and lineage identify a connection by its brokers, and they read no secrets.
	delete(file, "bootstrap.servers")
	props := map[string]string{pastedFile: text}
	for name, value := range file {
		props[name], props[originPrefix+name] = value, pastedFile
	}
	return props, err
}
