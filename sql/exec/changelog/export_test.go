package changelog

type Normalizer = normalizer

var Truncation = truncation
