package syntax

// The alterations of a table whose partitions are in the metastore.
type (
	// ChangePartitions is ADD [IF NOT EXISTS] or DROP [IF EXISTS] with one or more PARTITION clauses.
	ChangePartitions struct {
		Span
		Drop, Optional bool
		Partitions     []*PartitionSpec
	}

	// PartitionSpec is PARTITION (column = value, ..) [LOCATION 'folder'].
	PartitionSpec struct {
		Span
		Values   []*Assignment
		Location *Literal
	}

	// RepairPartitions is [MSCK] REPAIR TABLE. RECOVER PARTITIONS is read as its mode ADD.
	RepairPartitions struct {
		Span
		Mode string // ADD, DROP or SYNC
	}
)

func (*ChangePartitions) isAlteration() {}
func (*RepairPartitions) isAlteration() {}

// repair reads what follows REPAIR TABLE.
func (p *parser) repair() Statement {
	from, table, c := p.pos(), p.tableName(), &RepairPartitions{Mode: "ADD"}
	if mode := p.oneOf("ADD", "DROP", "SYNC"); mode != "" {
		c.Mode = mode
		p.expect("PARTITIONS")
	}
	return &AlterTable{Table: table, Change: finish(p, from, c)}
}

// partitionAlteration returns nil, and takes nothing, if another alteration comes next.
func (p *parser) partitionAlteration() Alteration {
	if p.accept("RECOVER PARTITIONS") {
		return &RepairPartitions{Mode: "ADD"}
	}
	if !p.at("ADD PARTITION") && !p.at("DROP PARTITION") && !p.at("ADD IF NOT EXISTS PARTITION (") && !p.at("DROP IF EXISTS PARTITION (") {
		return nil
	}
	c := &ChangePartitions{Drop: p.take().Is("DROP"), Optional: p.oneOf("IF NOT EXISTS", "IF EXISTS") != ""}
	for p.err == nil && (p.at("PARTITION") || p.accept(",")) {
		from := p.pos()
		p.expect("PARTITION")
		spec := &PartitionSpec{Values: parenList(p, p.partitionValue)}
		if !c.Drop && p.accept("LOCATION") {
			spec.Location = p.stringLiteral("a folder or URL in quotes")
		}
		c.Partitions = append(c.Partitions, finish(p, from, spec))
	}
	return c
}

func (p *printer) changePartitions(c *ChangePartitions) {
	verb, condition, separator := "ADD", " IF NOT EXISTS", ""
	if c.Drop {
		verb, condition, separator = "DROP", " IF EXISTS", ","
	}
	p.write(verb)
	p.when(c.Optional, condition)
	for i, spec := range c.Partitions {
		p.when(i > 0, separator)
		list(p, " PARTITION (", spec.Values, ")")
		p.clause(" LOCATION ", spec.Location)
	}
}
