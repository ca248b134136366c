flow: sliding
parameters: {in: /proc/self/cwd/in, out: out}
source:
  files:
    path: "${in}"
    watch: 100ms
    time: at
    out_of_order: 1h
    fields: {id: string, code: "decimal(6,2)", at: timestamp, k: "string?", l: "long?", d: "double?",
      m: "decimal(10,2)?", s: "string?"}
steps:
  - name: once
    dedupe: {by: [id, code], within: 1h}
  - name: totals
    window:
      every: 1m
      over: 2m
      by: k
      select: {rows: count(), cl: count(l), sl: sum(l), al: avg(l), nl: min(l), xl: max(l),
        sd: sum(d), ad: avg(d), nd: min(d), xd: max(d), sm: sum(m), am: avg(m), nm: min(m), xm: max(m), ns: min(s)}
  - select: {k: k, start: start, end: end, rows: rows, cl: cl, sl: sl, al: al, nl: nl, xl: xl, sd: sd, ad: ad, nd: nd,
      xd: xd, sm: sm, am: am, nm: nm, xm: xm, ns: ns, from: origin()}
sink: {files: "${out}"}
