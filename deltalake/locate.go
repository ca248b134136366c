package deltalake

// Locate returns the store that has a data file, and the file's path in it. A clone has files of other tables.
func (t *Table) Locate(a *AddFile) (Store, string, error) { return t.resolve(a.Path) }

// PartitionValues returns what the log says of a file's partition, in the order of PartitionFields.
func (s *FileSpec) PartitionValues(a *AddFile) []*string {
	values := make([]*string, len(s.partition))
	for i := range values {
		values[i], _ = s.partitionValue(a.PartitionValues, &s.partition[i])
	}
	return values
}
