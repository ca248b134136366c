flow: drop
source: {kafka: {topic: a, fields: {card: string}}}
steps:
  - where: optional(phone) is null or phone != ''
  - drop: [card, email, phone, "a.b"]
sink: {kafka: b}
tests:
  - given:
      - {id: 1, card: x, EMAIL: a@b, phone: "1", a.b: 2, inner: {email: stays}}
      - {id: 2, card: y}
    expect: [{id: 1, inner: {email: stays}}, {id: 2}]
