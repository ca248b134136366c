flow: shops
source: {files: {path: shops}}
steps:
  - where: size(tags) > 0 and not array_contains(tags, 'test')
  - select:
      id: lpad(id, 4, '0')
      first: cast(element_at(tags, 1) as string)
      all: array_join(sort_array(tags), ' ')
      open: from_utc_timestamp(open, zone)
      names: map_keys(staff)
      parts: split(name, ' ')
      raw: tags
  - each: {part: parts}
  - select: {id: id, first: first, all: all, open: open, names: names, part: part, tags: array_size(raw)}
sink: console
tests:
  - given:
      - {id: 7, tags: [b, a], open: "2026-07-01T08:00:00Z", zone: Europe/Berlin, staff: {ann: 1, bob: 2}, name: Old Town}
      - {id: 8, tags: [test], open: "2026-07-01T08:00:00Z", zone: Europe/Berlin, staff: {}, name: none}
      - {id: 9, tags: [c], open: "2026-07-01T08:00:00Z", zone: Mars, staff: {}, name: none}
      - {id: 10, tags: 5, open: "2026-07-01T08:00:00Z", zone: UTC, staff: {}, name: none}
    expect:
      - {id: "0007", first: b, all: a b, open: "2026-07-01T10:00:00Z", names: [ann, bob], part: Old, tags: 2}
      - {id: "0007", first: b, all: a b, open: "2026-07-01T10:00:00Z", names: [ann, bob], part: Town, tags: 2}
    refused: [5 is no array or object, there is no time zone "Mars"]
