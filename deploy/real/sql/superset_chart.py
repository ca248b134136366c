"""Lets Superset list a lake's tables, and draw a chart of one in Chromium. Arguments: PORT FOLDER."""

import contextlib
import io
import json
import logging
import os
import secrets
import shutil
import sys
import threading
from pathlib import Path
from typing import Any

import psycopg2
from playwright.sync_api import Page, sync_playwright
from werkzeug.serving import make_server

CHART = {
    "viz_type": "echarts_timeseries_bar",
    "x_axis": "sold",
    "time_grain_sqla": "P1D",
    "metrics": [{"expressionType": "SQL", "sqlExpression": "sum(price)", "label": "total"}],
    "adhoc_filters": [
        {
            "expressionType": "SIMPLE",
            "clause": "WHERE",
            "subject": "sold",
            "operator": "TEMPORAL_RANGE",
            "comparator": "2026-01-02 : 2026-01-05",
        }
    ],
}

# Bars cover a good part of the canvas, which axes alone do not.
PAINTED = """() => {
    const canvas = document.querySelector('.chart-container canvas');
    if (!canvas || !canvas.width) return false;
    const pixels = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height).data;
    return pixels.filter((v, i) => i % 4 == 3 && v > 0).length > canvas.width * canvas.height / 8;
}"""


def start(folder: Path, password: str) -> str:
    """Starts Superset on the loopback interface, and returns its URL."""
    config = folder / "superset_config.py"
    config.write_text(f"SECRET_KEY = '{secrets.token_hex()}'\nWTF_CSRF_ENABLED = False\nTALISMAN_ENABLED = False\n")
    os.environ.update(SUPERSET_CONFIG_PATH=str(config), SUPERSET_HOME=str(folder), SCARF_ANALYTICS="false")
    logging.disable(logging.WARNING)
    from flask_migrate import upgrade
    from superset.app import create_app  # reads the environment

    app = create_app()
    with app.app_context(), contextlib.redirect_stdout(io.StringIO()):
        upgrade()
        app.appbuilder.add_permissions(update_perms=True)
        security = app.appbuilder.sm
        security.sync_role_definitions()
        security.add_user("admin", "A", "B", "admin@example.org", security.find_role("Admin"), password)
    server = make_server("127.0.0.1", 0, app, threaded=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.port}"


def check(page: Page, uri: str) -> None:
    def api(path: str, **body: Any) -> Any:
        response = page.request.fetch(f"/api/v1/{path}", method="POST" if body else "GET", data=body or None)
        assert response.ok, f"{path}: {response.text()}"
        return response.json()

    database = api("database/", database_name="Weir", sqlalchemy_uri=uri)["id"]
    assert "bi" in api(f"database/{database}/schemas/")["result"]
    tables = api(f"database/{database}/tables/?q=(schema_name:bi)")["result"]
    assert [(t["value"], t["type"]) for t in tables] == [("large", "view"), ("sales", "table")], tables
    columns = api(f"database/{database}/table_metadata/?schema=bi&name=sales")["columns"]
    assert [c["name"] for c in columns] == ["sold", "price"], columns
    rows = api("sqllab/execute/", database_id=database, schema="bi", sql="select count(*) as n from large")["data"]
    assert rows == [{"n": 4}], rows

    dataset = api("dataset/", database=database, schema="bi", table_name="sales")["id"]
    chart = api(
        "chart/",
        slice_name="Sales",
        datasource_id=dataset,
        datasource_type="table",
        viz_type=CHART["viz_type"],
        params=json.dumps(CHART),
    )
    with page.expect_response(lambda r: "/chart/data" in r.url) as response:
        page.goto(f"/explore/?slice_id={chart['id']}")
    assert response.value.ok, response.value.text()
    bars = response.value.json()["result"][0]["data"]
    assert sorted(bar["total"] for bar in bars) == [5, 9, 13], bars
    page.wait_for_function(PAINTED, polling=500)


def main(port: str, folder: str) -> None:
    uri = f"postgresql://me@127.0.0.1:{port}/lake"
    connection = psycopg2.connect(uri)
    connection.autocommit = True
    connection.cursor().execute(
        """create table bi.sales as
        select timestamptz '2026-01-01' + to_hours(12 * i) as sold, i::decimal(9,2) as price from range(10) t(i);
        create view bi.large as select * from bi.sales where price > 5"""
    )
    password = secrets.token_hex()
    url = start(Path(folder), password)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=os.environ.get("WEIR_CHROMIUM") or shutil.which("chromium"),
            args=["--disable-gpu", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
        )
        page = browser.new_page(base_url=url)
        page.context.set_default_timeout(120_000)
        page.request.post("/login/", form={"username": "admin", "password": password})
        try:
            check(page, uri)
        finally:
            page.screenshot(path=Path(folder) / "superset.png")
    print("Superset: lists tables, runs a query and draws a chart")


if __name__ == "__main__":
    main(*sys.argv[1:])
