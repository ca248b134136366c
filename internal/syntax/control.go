package syntax

import "strings"

// A Control begins or ends a transaction, or concerns a savepoint. It is written alike in all dialects.
type Control struct {
	Span
	Action    string // BEGIN, COMMIT, ROLLBACK, SAVEPOINT, RELEASE or ROLLBACK TO
	Savepoint string
	Isolation string // in lower case, as "repeatable read"; empty if it is not given
	Access    string // "read only", "read write", or empty
}

var controlVerbs = map[string]string{
	"BEGIN": "BEGIN", "START": "BEGIN", "COMMIT": "COMMIT", "END": "COMMIT", "ROLLBACK": "ROLLBACK", "ABORT": "ROLLBACK",
	"SAVEPOINT": "SAVEPOINT", "RELEASE": "RELEASE",
}

// ParseControl reads a statement without its semicolon. It returns nil for one that is no Control.
func ParseControl(text string) (*Control, error) {
	action := controlVerbs[Verb(text)]
	if action == "" {
		return nil, nil
	}
	return parse(text, DuckDB, func(p *parser) *Control {
		c := &Control{Span: Span{0, len(text)}, Action: action}
		p.take()
		if action != "SAVEPOINT" && action != "RELEASE" {
			p.oneOf("TRANSACTION", "WORK")
		}
		if action == "ROLLBACK" && p.accept("TO") {
			c.Action = "ROLLBACK TO"
		}
		switch c.Action {
		case "BEGIN":
			p.transactionModes(c)
		case "COMMIT", "ROLLBACK":
			p.refuse("AND CHAIN", "PREPARED")
			p.accept("AND NO CHAIN")
		default:
			p.accept("SAVEPOINT")
			c.Savepoint = p.ident("the name of a savepoint").Name
		}
		return c
	})
}

func (p *parser) transactionModes(c *Control) {
	for !p.atEnd() {
		if p.accept("ISOLATION LEVEL") {
			c.Isolation = p.oneOf("serializable", "repeatable read", "read committed", "read uncommitted")
			if c.Isolation == "" {
				p.expected("an isolation level")
			}
		} else if access := p.oneOf("read only", "read write"); access != "" {
			c.Access = access
		} else if p.oneOf(",", "DEFERRABLE", "NOT DEFERRABLE") == "" {
			p.expected("ISOLATION LEVEL, READ ONLY or READ WRITE")
		}
	}
}

// Verb returns the first word of a statement in upper case.
func Verb(text string) string {
	for t := range Tokens(text, DuckDB) {
		if t.Kind == WordToken {
			return strings.ToUpper(t.Text)
		}
	}
	return ""
}
