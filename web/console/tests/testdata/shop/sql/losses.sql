CREATE MATERIALIZED VIEW gold.losses AS
SELECT count(*) AS refunds, sum(per_item) AS loss FROM bronze.refunds;
