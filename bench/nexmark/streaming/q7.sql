SELECT b.auction, b.price, b.bidder, b.date_time, b.extra
FROM bid AS b
JOIN (SELECT MAX(price) AS highest, window_time AS last_moment
      FROM TABLE(TUMBLE(TABLE bid, DESCRIPTOR(date_time), INTERVAL '10' SECOND))
      GROUP BY window_start, window_end, window_time) AS m
ON b.price = m.highest
WHERE b.date_time > m.last_moment - INTERVAL '10' SECOND AND b.date_time <= m.last_moment
