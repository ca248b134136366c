SELECT seller, auction,
       AVG(highest) OVER (PARTITION BY seller ORDER BY expires, auction ROWS BETWEEN 9 PRECEDING AND CURRENT ROW) AS avg_final
FROM (SELECT a.id AS auction, a.seller, a.expires, MAX(b.price) AS highest
      FROM auction AS a JOIN bid AS b ON a.id = b.auction
      WHERE b.date_time BETWEEN a.date_time AND a.expires
      GROUP BY a.id, a.seller, a.expires) AS sold
