package changelog

type Normalizer = normalizer
