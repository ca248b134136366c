"""Imports the client without pandas, which takes half of the time and which many scripts never need."""

import gc
import importlib
import sys
import types
from typing import Any


class DeferredPandas(types.ModuleType):
    """What the client's modules have as pd. No other code sees it."""

    def __getattr__(self, name: str) -> Any:
        if sys.modules.get("pandas") is self:
            raise AttributeError(name)
        return getattr(importlib.import_module("pandas"), name)


def client(version: str) -> None:
    modules: dict[str, Any] = sys.modules
    modules["pyspark.core"] = None  # the whole of PySpark then behaves as its client does
    gc.disable()
    try:
        import pyspark

        if pyspark.__version__.split(".")[:2] != version.split(".")[:2]:
            raise ImportError(f"{pyspark.__file__} has the version {pyspark.__version__}")
        import_session()
        importlib.import_module("delta.connect")
    except ImportError as error:
        sys.exit(
            f"weir: {sys.executable} needs pyspark-client {version} and delta-spark: {error}\n"
            "Weir installs them, unless WEIR_PYTHON_INTERPRETER is set or PYTHONPATH has another PySpark."
        )
    gc.freeze()
    gc.enable()


def import_session() -> None:
    if "pandas" in sys.modules:
        return
    pandas = DeferredPandas("pandas")
    early = {"__version__": "2.2.0", "DataFrame": object}  # for the client's check and its annotations
    vars(pandas).update(early)
    dtypes: Any = types.ModuleType("pandas.api.types")
    dtypes.is_datetime64_dtype = lambda dtype: pandas.api.types.is_datetime64_dtype(dtype)
    dtypes.is_timedelta64_dtype = lambda dtype: pandas.api.types.is_timedelta64_dtype(dtype)
    sys.modules.update({"pandas": pandas, "pandas.api.types": dtypes})
    importlib.import_module("pyspark.sql.connect.session")
    del sys.modules["pandas"], sys.modules["pandas.api.types"]
    for name in early:
        delattr(pandas, name)
