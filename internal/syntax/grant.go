package syntax

import "strings"

func (p *parser) grant(revoke bool) Statement {
	s, from := &Grant{Revoke: revoke}, p.pos()
	s.Rights = commaList(p, func() string {
		right := p.oneOf("SELECT", "MODIFY", "CREATE", "USAGE", "ALL PRIVILEGES", "ALL")
		if right == "" {
			p.expected("SELECT, MODIFY, CREATE, USAGE or ALL")
		}
		if p.at("(") {
			s.Columns = p.distinctColumns()
		}
		return strings.TrimSuffix(right, " PRIVILEGES")
	})
	p.expect("ON")
	s.Kind, s.Object = p.grantedObject()
	if p.err == nil && s.Columns != nil && (s.Kind != "TABLE" || len(s.Rights) > 1 || s.Rights[0] != "SELECT") {
		p.fail(Unexpected, from, "only SELECT on a table takes columns: use a statement of its own for other privileges")
	}
	if revoke {
		p.expect("FROM")
	} else {
		p.expect("TO")
	}
	for more := true; more && p.err == nil; more = p.accept(",") {
		switch named := p.ahead(1).IsName() || p.ahead(1).Kind == StringToken; { // a user may be called group
		case named && p.accept("GROUP"):
			s.Groups = append(s.Groups, p.person())
		case named && p.accept("VIEW"):
			s.Views = append(s.Views, p.tableName())
		default:
			s.People = append(s.People, p.person())
		}
	}
	return s
}

// grantedObject reads what follows ON.
func (p *parser) grantedObject() (kind string, name Name) {
	if p.ahead(1).Is(".") {
		return "TABLE", p.tableName()
	}
	if p.database() {
		return "DATABASE", Name{p.databaseName()}
	}
	if p.at("ALL TABLES") {
		p.fail(Unexpected, p.pos(), "write ON DATABASE, which also covers the tables that are created later")
	}
	kind = p.oneOf("TOPIC", "SECRET", "TABLE", "VIEW", "MATERIALIZED VIEW")
	switch {
	case kind != "TOPIC" && kind != "SECRET":
		return "TABLE", p.tableName()
	case p.peek().Kind == StringToken:
		return kind, Name{p.person()}
	}
	return kind, p.name("a name")
}

func (p *printer) grant(s *Grant) {
	verb, before := "GRANT ", " TO "
	if s.Revoke {
		verb, before = "REVOKE ", " FROM "
	}
	p.write(verb, strings.Join(s.Rights, ", "))
	list(p, " (", s.Columns, ")")
	p.write(" ON ", s.Kind, " ", s.Object)
	grantee := func(kind string, name any) {
		p.write(before, kind, name)
		before = ", "
	}
	for _, name := range s.People {
		grantee("", name)
	}
	for _, name := range s.Groups {
		grantee("GROUP ", name)
	}
	for _, name := range s.Views {
		grantee("VIEW ", name)
	}
}
