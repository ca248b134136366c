SELECT b.channel, a.category, COUNT(*) AS bids, SUM(b.price) AS volume, MAX(b.price) AS highest
FROM bid AS b JOIN auction AS a ON b.auction = a.id
GROUP BY b.channel, a.category
